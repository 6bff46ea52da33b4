/**
 * Creates clients: checks the options, opens the network and waits for the first server.
 */

import { invalidInput } from '../base/errors.js';
import { backgroundClock } from '../base/node-clock.js';
import { Rng } from '../base/rng.js';
import type { Login } from '../proto/client/client-messages.js';
import { parseSecret } from '../transport/network/network-secret.js';
import { readableMessage } from '../transport/network/tls-errors.js';
import type { ClientDialer } from '../transport/transport.js';
import { type Client, createClient } from './client.js';
import { createClientDialer } from './connection/client-dialer.js';
import { ClientCore, type ClientDeps } from './core.js';
import {
  type ClientSettings,
  type ConnectOptions,
  resolveOptions,
  type TlsOptions,
} from './options.js';
import { processName } from './process-name.js';
import { abortReason } from './support/abort.js';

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
  const given = typeof options === 'string' ? { targets: options.split(/\s*,\s*/) } : options;
  const { server, secret, user, password, token, tls, signal, ...settings } = resolveOptions(given);
  const deps = {
    login: loginOf(user, password, token),
    dialer: server?.dialer() ?? dialerWith(secret, tls),
    clock: backgroundClock,
    rng: new Rng(Math.floor(Math.random() * 2 ** 52)),
    processName: processName(),
    awaited: holdProcess(),
  };
  return connectWith(settings, deps, signal);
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
    if (deps.login !== undefined)
      await client.status({ signal }).catch(async (error) => {
        await core.end();
        throw error;
      });
    return client;
  }
  const where = settings.targets.join(', ');
  const limit = `${settings.timeoutMillis / 1000} s`;
  const error =
    core.rejection ?? core.link.unserved(`no server answered at ${where} within ${limit}`);
  await core.end();
  throw signal?.aborted ? abortReason(signal) : error;
}

function loginOf(user?: string, password?: string, token?: string): Login | undefined {
  if (user === undefined && password === undefined) return token === undefined ? token : { token };
  if (user !== undefined && password !== undefined && token === undefined)
    return { user, password };
  throw invalidInput('give user and password together, or only a token');
}

function dialerWith(secret: string | undefined, tls: TlsOptions | undefined): ClientDialer {
  const parsed = secret === undefined ? null : parseSecret(secret);
  try {
    return createClientDialer({ secret: parsed, tls: tls ?? null }, { clock: backgroundClock });
  } catch (error) {
    throw invalidInput(`tls: ${readableMessage(error as Error)}`);
  }
}

/** The longest delay that Node's timers support. */
const foreverMillis = 2 ** 31 - 1;

/** Returns a switch: true keeps this process alive, false lets it exit. */
function holdProcess(): (isWanted: boolean) => void {
  let timer: ReturnType<typeof setInterval> | null = null;
  return (isWanted) => {
    if (isWanted) timer ??= setInterval(() => {}, foreverMillis);
    else if (timer !== null) {
      clearInterval(timer);
      timer = null;
    }
  };
}
