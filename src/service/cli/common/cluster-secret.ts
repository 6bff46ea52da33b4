/**
 * Finds the secret for commands that need the secret itself, and no connection: `secret show` and
 * `cert`.
 */

import { QuorateError } from '../../../core/base/errors.ts';
import { checkedTargets, secretOf, targetsOf } from './context.ts';
import type { GlobalOptions } from './global-options.ts';

/**
 * The text of the secret that the options name. Otherwise the account's secret with this id, that
 * of the first server that answers, or without a server, the account's only secret.
 * @throws QuorateError NOT_FOUND, with the other ways to name a secret
 */
export async function secretOfCluster(options: GlobalOptions, id?: string): Promise<string> {
  const { keptSecrets, withKey } = await import('../../../core/transport/network/kept-secrets.ts');
  const { parseSecret, secretText } = await import(
    '../../../core/transport/network/network-secret.ts'
  );
  const { secret: given } = await secretOf(options);
  if (given !== undefined && (id === undefined || parseSecret(given).ids.includes(id)))
    return given;
  const { kept, problems } = keptSecrets();
  const missing = (why: string) => new QuorateError('NOT_FOUND', [why, ...problems].join('; '));
  const server = id === undefined ? await firstServer(options) : undefined;
  if (server?.greeting.isOpen) throw missing(`the server at ${server.address} has no secret`);
  const ids = id === undefined ? server?.greeting.keys : [id];
  const found = ids === undefined ? kept.length === 1 && kept[0] : withKey(kept, ids);
  if (found) return secretText(found.secret);
  if (ids === undefined && kept.length > 1) {
    const files = kept.map(({ file }) => file).join(', ');
    throw missing(
      `no server names its secret: name one with -t, or one of ${files} with --secret-file`,
    );
  }
  throw missing(
    `this account has no ${ids === undefined ? '' : 'such '}secret: use the account that runs ` +
      'the server, or name the file that the server was given with --secret-file',
  );
}

async function firstServer(options: GlobalOptions) {
  const { greetAll } = await import('../../../core/transport/network/greeting.ts');
  const { nodeClock } = await import('../../../core/base/node-clock.ts');
  const answers = await greetAll(await checkedTargets(targetsOf(options)), nodeClock);
  // A server that still looks for its secret cannot name one.
  return answers.find(({ greeting }) => greeting.isOpen || greeting.keys.length);
}
