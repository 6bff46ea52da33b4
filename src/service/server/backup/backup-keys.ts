/**
 * Encrypts backups in the format of age (https://age-encryption.org/v1), so that they can also be
 * read without Quorate. A key file is one of `age-keygen`: each line is a private or a public key.
 * Files are encrypted to all of them. So servers need only a public key.
 */

import { Readable } from 'node:stream';
import { invalidInput } from '../../../core/base/errors.ts';
import { fileErrorText } from '../../../core/transport/network/file-errors.ts';
import { loadSmallFile } from '../../../core/transport/network/small-file.ts';

/** Encrypts and decrypts backups with the keys of one key file. */
export interface BackupKeys {
  encrypt(plain: Readable): Promise<Readable>;
  /** Decrypts a backup. The returned stream fails at damaged bytes.
   * @throws QuorateError BAD_REQUEST if no key fits */
  decrypt(encrypted: Readable): Promise<Readable>;
}

/** Makes a new key. @returns the content of its file, and its public key. */
export async function generateBackupKey(): Promise<{ text: string; publicKey: string }> {
  const age = await import('age-encryption');
  const privateKey = await age.generateX25519Identity();
  const publicKey = await age.identityToRecipient(privateKey);
  return { text: `# public key: ${publicKey}\n${privateKey}\n`, publicKey };
}

const keysIn = (text: string): readonly string[] => text.match(/^[^#\s]\S*/gm) ?? [''];
const isPublic = (key: string): boolean => key.startsWith('age1');

/** The public keys for all lines of a key file; backups are encrypted to each of them.
 * @throws Error whose message may quote a private key, so do not log it */
export function publicKeysIn(text: string): Promise<readonly string[]> {
  const publicKeyOf = async (key: string): Promise<string> =>
    isPublic(key) ? key : (await import('age-encryption')).identityToRecipient(key);
  return Promise.all(keysIn(text).map(publicKeyOf));
}

/** Reads a key file. @throws QuorateError BAD_REQUEST if it is unreadable, or has other content. */
export async function readBackupKeys(file: string): Promise<BackupKeys> {
  const age = await import('age-encryption');
  const [encrypter, decrypter] = [new age.Encrypter(), new age.Decrypter()];
  const text = await loadSmallFile(file).then(String, (error) => {
    throw invalidInput(`the key file cannot be read: ${fileErrorText(error)}`);
  });
  try {
    for (const key of await publicKeysIn(text)) encrypter.addRecipient(key);
    for (const key of keysIn(text)) if (!isPublic(key)) decrypter.addIdentity(key);
  } catch {
    // The library's error is replaced, because its message may quote a private key.
    throw invalidInput(`${file} is no key file: quorate snapshot key makes one`);
  }
  const noKeyFits = (error: Error): never => {
    if (!error.message.startsWith('no identity matched')) throw error;
    const advice = 'use the file that quorate snapshot key has made';
    throw invalidInput(`${file} has no private key for these backups: ${advice}`);
  };
  return {
    encrypt: async (plain) => fromWeb(await encrypter.encrypt(toWeb(plain))),
    decrypt: async (encrypted) =>
      fromWeb(await decrypter.decrypt(toWeb(encrypted)).catch(noKeyFits)),
  };
}

/** Converts a Node stream to a web stream that reads one chunk at a time. `Readable.toWeb` would
 * buffer thousands of chunks. */
function toWeb(stream: Readable): ReadableStream<Uint8Array> {
  return (ReadableStream as unknown as { from(chunks: Readable): never }).from(stream);
}

function fromWeb(stream: ReadableStream<Uint8Array>): Readable {
  return Readable.from(stream as unknown as AsyncIterable<Uint8Array>, { objectMode: false });
}
