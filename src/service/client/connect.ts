/**
 * Creates clients: checks the options, opens the network and waits for the first server.
 */

import { randomUUID } from 'node:crypto';
import { invalidInput, type QuorateError } from '../../core/base/errors.ts';
import { backgroundClock } from '../../core/base/node-clock.ts';
import { Rng } from '../../core/base/rng.ts';
import { printable } from '../../core/base/text/one-line.ts';
import { parseSecret } from '../../core/transport/network/network-secret.ts';
import { readSecretFile } from '../../core/transport/network/secret-file.ts';
import { readableMessage } from '../../core/transport/network/tls-errors.ts';
import type { Login } from '../proto/client/client-messages.ts';
import { allowsCleartext, onlyPrivate } from './cleartext.ts';
import { type Client, createClient } from './client.ts';
import { createClientDialer } from './connection/client-dialer.ts';
import { ClientCore, type ClientDeps } from './core.ts';
import { isVariableOn } from './environment.ts';
import {
  type ClientSettings,
  type ConnectOptions,
  resolveOptions,
  type TlsOptions,
} from './options.ts';
import { holdProcess } from './process-hold.ts';
import { processName } from './process-name.ts';
import { abortReason } from './support/abort.ts';

export type { Client };

/**
 * Connects to a cluster through any of the given servers, or through a server of this process.
 * @param options text is short for `targets`, separated by commas: `connect('db1:5555,db2:5555')`
 * @throws QuorateError BAD_REQUEST if an option is wrong; UNREACHABLE if no server answered within
 *   `timeoutMillis`; WRONG_CLUSTER if only another cluster did; UNAUTHENTICATED if the password,
 *   the secret or a certificate is wrong or missing. If aborted, the signal's reason.
 * @example
 * const client = await connect({ targets: ['10.0.0.4:5555', '10.0.0.5:5555'] });
 */
export async function connect(options?: ConnectOptions | string): Promise<Client> {
  if ('dialer' in Object(options)) throw invalidInput('give a server as connect({ server })');
  const given = typeof options === 'string' ? { targets: options.split(/\s*,\s*/) } : options;
  const { server, secret, open, user, password, token, tls, signal, ...rest } =
    resolveOptions(given);
  const { cleartextPasswords = allowsCleartext(), ...settings } = rest;
  const login = loginOf(user, password, token);
  // A client that logs in needs no secret, and has its own rule for where a password may go.
  const allowsOpen = (open ?? isVariableOn('QUORATE_OPEN')) || login !== undefined;
  const dialer = server?.dialer() ?? dialerWith(secret, tls, allowsOpen);
  const deps = {
    login,
    serverEnd: server?.ended,
    serverProgram: server && 'program' in server ? (server as never) : undefined,
    token: randomUUID,
    dialer: login === undefined || cleartextPasswords ? dialer : onlyPrivate(dialer),
    clock: backgroundClock,
    rng: new Rng(Math.floor(Math.random() * 2 ** 52)),
    processName: processName(),
    awaited: holdProcess(),
    onRefusal: print,
    onBroken: (error: QuorateError) =>
      backgroundClock.afterTurn(() => (settings.onRefusal ?? print)(error)),
  };
  return connectWith(settings, deps, signal);
}

function print({ message, cause }: Error): void {
  // biome-ignore lint/suspicious/noConsole: nobody else would learn why the program does nothing
  console.error(`quorate: ${printable(message)}`, ...(cause === undefined ? [] : [cause]));
}

/** Connects with a given network, clock and random number generator. @internal */
export async function connectWith(
  settings: ClientSettings,
  deps: ClientDeps,
  signal?: AbortSignal,
): Promise<Client> {
  const core = new ClientCore(settings, deps);
  const isFound = await core.start(settings.timeoutMillis, signal);
  if (isFound && !signal?.aborted) {
    const client = createClient(core);
    // A login has no reply of its own. This request makes `connect` fail if the login is wrong.
    try {
      if (deps.login !== undefined) await client.status({ signal });
      if (settings.join !== null) await core.program.join(signal);
    } catch (error) {
      await core.end();
      throw error;
    }
    void deps.serverEnd?.then(teller(new WeakRef(core)));
    return client;
  }
  const where = settings.targets.join(', ');
  const limit = `${settings.timeoutMillis / 1000} s`;
  const error =
    core.fault ??
    core.rejection ??
    core.link.unserved(`no server answered at ${where} within ${limit}`);
  await core.end();
  throw signal?.aborted ? abortReason(signal) : error;
}

/** Makes the function that tells a client of its server's end. The reference is weak, or a server
 * would keep all its closed clients in memory. */
function teller(core: WeakRef<ClientCore>) {
  return ({ reason }: { reason: string }) => core.deref()?.onServerEnded(reason === 'stopped');
}

function loginOf(user?: string, password?: string, token?: string): Login | undefined {
  if (user === undefined && password === undefined) return token === undefined ? token : { token };
  if (user !== undefined && password !== undefined && token === undefined)
    return { user, password };
  throw invalidInput('give user and password together, or only a token');
}

function secretOfEnvironment(): string | undefined {
  const path = process.env['QUORATE_SECRET_FILE'];
  try {
    return path ? readSecretFile(path) : undefined;
  } catch (error) {
    throw invalidInput(`QUORATE_SECRET_FILE: ${(error as Error).message}`);
  }
}

function dialerWith(given: string | undefined, tls: TlsOptions | undefined, allowsOpen: boolean) {
  const text = given ?? (tls === undefined ? secretOfEnvironment() : undefined);
  const secret = text === undefined ? null : parseSecret(text);
  const keptSecrets = allowsOpen ? 'orOpen' : 'only';
  try {
    return createClientDialer(
      { secret, keptSecrets, tls: tls ?? null },
      { clock: backgroundClock },
    );
  } catch (error) {
    throw invalidInput(`tls: ${readableMessage(error as Error)}`);
  }
}
