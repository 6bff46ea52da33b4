/**
 * Finds the login and the certificates with which a command connects. Invariant: a password or a
 * token is never an argument, where other users of the machine could see it.
 */

import { fileErrorText } from '../../../core/transport/network/file-errors.ts';
import { readSmallFile } from '../../../core/transport/network/small-file.ts';
import type { ConnectOptions } from '../../client/options.ts';
import { ask } from '../../server/process/terminal.ts';
import { defined } from './arguments.ts';
import { UsageError } from './error-text.ts';
import type { GlobalOptions } from './global-options.ts';

/** Passwords that were typed, by user, so that `quorate shell` asks only once. */
const typed = new Map<string, string>();

/** The options of `connect` for these flags and the environment. @throws UsageError */
export async function loginOf(
  flags: GlobalOptions,
): Promise<Pick<ConnectOptions, 'user' | 'password' | 'token' | 'tls'>> {
  const tls = defined({
    ca: read('tls-ca', flags.tlsCa ?? variable('TLS_CA')),
    cert: read('tls-cert', flags.tlsCert ?? variable('TLS_CERT')),
    key: read('tls-key', flags.tlsKey ?? variable('TLS_KEY')),
  });
  const certified = Object.keys(tls).length > 0 && { tls };
  const user = flags.user ?? variable('USER');
  if (user === undefined) return { ...certified, token: variable('TOKEN') };
  const password = variable('PASSWORD') ?? typed.get(user) ?? (await askPassword(user));
  return { ...certified, user, password };
}

function variable(name: string): string | undefined {
  return process.env[`QUORATE_${name}`] || undefined;
}

function read(flag: string, file: string | undefined): string | undefined {
  try {
    return file === undefined ? undefined : String(readSmallFile(file));
  } catch (error) {
    throw new UsageError(`--${flag}: ${fileErrorText(error)}`);
  }
}

async function askPassword(user: string): Promise<string> {
  if (!process.stdin.isTTY) throw new UsageError('--user needs a terminal, or QUORATE_PASSWORD');
  const password = await ask(`password of ${user}: `, { isHidden: true });
  if (password === null) throw new UsageError('no password was given');
  typed.set(user, password);
  return password;
}
