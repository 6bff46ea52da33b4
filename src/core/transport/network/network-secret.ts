/**
 * The secret of a closed cluster: one or more keys, in the text format of libp2p's private networks
 * (`/key/swarm/psk/1.0.0/`), which other tools read too. Outbound connections use the first key,
 * inbound ones accept all. So a cluster can change its key without a pause
 * (docs/guides/security.md).
 *
 * Invariant: no error, log line or id contains a key or a part of one. Keys are in private fields,
 * which neither JSON nor an inspection of the object shows. The server stores the secret's file.
 */

import { createHash, randomBytes } from 'node:crypto';
import { invalidInput, type QuorateError } from '../../base/errors.ts';

/** Bytes of a key. */
const keyBytes = 32;

/** Most keys in a secret. Two are enough to rotate a key, and each key is tried on every inbound
 * connection. */
const keysMax = 4;

const idDigits = 16;

const formatLine = '/key/swarm/psk/1.0.0/';
const baseLine = '/base16/';
const keyPattern = /^[0-9a-f]{64}$/i;

export class NetworkSecret {
  #keys: readonly Uint8Array[];

  /** @param keys at least one; outbound connections use the first */
  constructor(keys: readonly Uint8Array[]) {
    this.#keys = keys;
  }

  /** Replaces the keys, for connections that are made from now on. */
  change({ understood }: NetworkSecret): void {
    this.#keys = understood;
  }

  /** The key of outbound connections. */
  get spoken(): Uint8Array {
    return this.#keys[0] as Uint8Array;
  }

  /** The keys that inbound connections may use. */
  get understood(): readonly Uint8Array[] {
    return this.#keys;
  }

  /** Public ids of the keys (hashes that do not reveal them), in the order of the keys. */
  get ids(): readonly string[] {
    return this.#keys.map((key) =>
      createHash('sha256')
        .update('quorate secret id\n')
        .update(key)
        .digest('hex')
        .slice(0, idDigits),
    );
  }
}

/** Makes a secret with one new key. */
export function newSecret(): NetworkSecret {
  return new NetworkSecret([randomBytes(keyBytes)]);
}

/** The text of a file with this secret. */
export function secretText({ understood }: NetworkSecret): string {
  const textOf = (key: Uint8Array) => `${formatLine}\n${baseLine}\n${key.toHex()}\n`;
  return understood.map(textOf).join('');
}

/** Makes the text of a secret with one new key. */
export function newSecretText(): string {
  return secretText(newSecret());
}

/**
 * Parses the text of a secret. Each key has three lines, or only the last of them: its 64
 * hexadecimal digits. Empty lines are ignored.
 * @throws QuorateError BAD_REQUEST with the number of the line, but never its content.
 */
export function parseSecret(text: string): NetworkSecret {
  const lines = text.split(/\r\n|\r|\n/);
  const keys: Uint8Array[] = [];
  const expected = [formatLine, baseLine, null];
  let at = 0;
  lines.forEach((line, index) => {
    const trimmed = line.trim();
    if (trimmed === '') return;
    if (at % expected.length === 0 && keyPattern.test(trimmed)) at += expected.length - 1;
    const wanted = expected[at % expected.length] as string | null;
    at += 1;
    if (wanted === null) keys.push(readKey(trimmed, index + 1));
    else if (trimmed !== wanted) {
      const key = wanted === formatLine ? '64 hexadecimal digits, or ' : '';
      throw error(`line ${index + 1} should be ${key}${wanted}`);
    }
  });
  if (at === 0) throw error('it is empty');
  if (at % expected.length !== 0) throw error('it ends within a key: each has three lines');
  if (keys.length > keysMax) throw error(`it holds ${keys.length} keys, at most ${keysMax} may be`);
  return new NetworkSecret(keys);
}

function readKey(line: string, number: number): Uint8Array {
  if (keyPattern.test(line)) return Uint8Array.fromHex(line);
  throw error(`line ${number} should be a key: 64 hexadecimal digits`);
}

function error(what: string): QuorateError {
  return invalidInput(`this is no secret: ${what}`);
}
