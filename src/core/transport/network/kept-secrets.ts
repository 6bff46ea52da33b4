/**
 * The secrets that an account keeps: one file for each of its clusters, in its configuration
 * directory. Its servers, commands and programs find them there by the public ids of their keys.
 *
 * Invariants: only the account can read the files. A file is never replaced, and is on disk before
 * its secret is used.
 */

import * as fs from 'node:fs';
import { dirname, join } from 'node:path';
import { invalidInput } from '../../base/errors.ts';
import { configDirectory } from './account-directories.ts';
import { type NetworkSecret, parseSecret } from './network-secret.ts';
import { createSecretFile, readSecretFile } from './secret-file.ts';

/** A secret, and the file in which the account keeps it. */
export interface KeptSecret {
  readonly secret: NetworkSecret;
  readonly file: string;
}

/** The directory of the account's secrets. It may not exist yet.
 * @throws Error if the account has no home */
export function secretsDirectory(): string {
  return join(configDirectory(), 'secrets');
}

/** Reads the account's secrets. `problems` has a line for each file that cannot be used. */
export function keptSecrets() {
  const kept: KeptSecret[] = [];
  const problems: string[] = [];
  for (const file of secretFiles()) {
    try {
      makePrivate(file);
      kept.push({ secret: parseSecret(readSecretFile(file)), file });
    } catch (error) {
      problems.push((error as Error).message);
    }
  }
  return { kept, problems };
}

/** The kept secret that has one of these keys. A secret that uses the key comes before a secret
 * that only accepts it. */
export function withKey(kept: readonly KeptSecret[], ids: readonly string[]) {
  const uses = ({ secret }: KeptSecret): boolean => ids.includes(secret.ids[0] as string);
  return kept.find(uses) ?? kept.find(({ secret }) => secret.ids.some((id) => ids.includes(id)));
}

/**
 * Keeps a secret for the account, unless it is kept already.
 * @param name that of the cluster, after which the file is named
 * @throws QuorateError if it cannot be written
 */
export function keepSecret(secret: NetworkSecret, name: string): KeptSecret {
  const same = keptSecrets().kept.find((each) => each.secret.ids.join() === secret.ids.join());
  if (same !== undefined) return same;
  for (;;) {
    // Another process of the account may take the name first.
    const file = freeSecretFile(name);
    if (createSecretFile(file, secret)) return { secret, file };
  }
}

/**
 * The path for a further secret of a cluster with this name. Creates the directory.
 * @throws QuorateError if the account cannot write there
 */
export function freeSecretFile(name: string): string {
  let directory = '~/.config/quorate/secrets';
  try {
    directory = secretsDirectory();
    fs.mkdirSync(directory, { recursive: true, mode: 0o700 });
    fs.accessSync(directory, fs.constants.W_OK);
  } catch (error) {
    const { code, message } = error as NodeJS.ErrnoException;
    throw invalidInput(
      `a secret cannot be kept in ${directory} (${code ?? message}): set XDG_CONFIG_HOME to a ` +
        'directory that this account can write, or give a file from "quorate secret new" with ' +
        '--secret-file (make: SECRET)',
    );
  }
  const taken = new Set(fs.readdirSync(directory));
  let file = `${name}.key`;
  // No name of a cluster has a plus sign.
  for (let count = 2; taken.has(file); count++) file = `${name}+${count}.key`;
  return join(directory, file);
}

/** Takes the permissions of others from a file of this account. A shell or an editor saves files
 * readable for all; here, the directory has kept the others out so far. */
function makePrivate(file: string): void {
  const [own, directory] = [fs.statSync(file), fs.statSync(dirname(file))];
  const isShielded = own.uid === process.getuid?.() && (directory.mode & 0o077) === 0;
  if (isShielded && (own.mode & 0o077) !== 0) fs.chmodSync(file, 0o600);
}

function secretFiles(): readonly string[] {
  try {
    const directory = secretsDirectory();
    const names = fs.readdirSync(directory).filter((name) => name.endsWith('.key'));
    return names.sort().map((name) => join(directory, name));
  } catch {
    // An account without a home, or without this directory, keeps no secret.
    return [];
  }
}
