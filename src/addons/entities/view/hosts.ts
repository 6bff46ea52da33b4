/**
 * Finds the hosts of a set in its keys, and brings an operator's requests to them.
 *
 * Invariant: a request is repeated only if it has certainly done nothing. A second `ring` would run
 * the next alarm, and a second `delete` would delete what was stored meanwhile.
 */

import { Backoff } from '../../../core/base/backoff.ts';
import { hasCode, QuorateError } from '../../../core/base/errors.ts';
import type { KeyCalls } from '../../../service/client/calls/key-calls.ts';
import type { ClientCore } from '../../../service/client/core.ts';
import { failureError } from '../../../service/client/fleet/sends.ts';
import type { CallOptions } from '../../../service/client/types/calls.ts';
import { shardKeysOf } from '../../../service/proto/client/shard-keys.ts';
import { shardOfKey } from '../../shards/shard-set.ts';
import { ShardTable } from '../../shards/shard-table.ts';
import { type Names, shardCount } from '../names.ts';
import type { Answer, OperatorRequest, Order } from './requests.ts';

/** How long a view waits for a host, milliseconds. What is stored must show beside a host that
 * hangs. */
const viewMillis = 2000;

/** An owner stops waiting for the entity after this share of the time, so that its reason still
 * reaches the operator. */
const waitShare = 0.8;

/** The pause before the owner is looked up again, milliseconds. */
const pauses = new Backoff(20, 500);

/** What one call of an operator works with. */
export interface Look {
  readonly core: ClientCore;
  readonly keys: KeyCalls;
  /** The limits of the next request. */
  readonly limits: () => CallOptions;
}

/** The owner of a shard. */
interface Owner {
  readonly name: string;
  readonly token: number;
}

/** The hosts of a set, as of one read. */
export class Hosts {
  readonly #table = new ShardTable(shardCount);

  static async read({ keys, limits }: Look, names: Names): Promise<Hosts> {
    const hosts = new Hosts();
    const read = await keys.range({ prefix: shardKeysOf(names.shards).prefix }, limits());
    const events = read.keys.map((key) => ({ ...key, type: 'put' as const }));
    hosts.#table.apply({ revision: read.revision, events });
    return hosts;
  }

  /** The oldest first. */
  get all(): { readonly name: string; readonly shards: number }[] {
    const table = this.#table;
    return Array.from(table.participants.values(), ({ value, lease }) => ({
      name: value,
      shards: table.shardsOf(lease).size,
    }));
  }

  get unownedShards(): number {
    return this.#table.free.size;
  }

  ownerOf(shard: number): Owner | null {
    const { lease = 0, token = 0 } = this.#table.owners.get(shard) ?? {};
    const name = this.#table.participants.get(lease)?.value;
    return name === undefined ? null : { name, token };
  }
}

/** A mistyped name must look neither like an outage, nor like a set in which nothing is stuck.
 * @throws QuorateError NOT_FOUND if the set has neither a host nor a key */
export async function assertSetExists({ keys, limits }: Look, names: Names): Promise<void> {
  for (const prefix of [names.topic, shardKeysOf(names.shards).prefix]) {
    const first = keys.rangeAll({ prefix }, { ...limits(), limit: 1, keysOnly: true });
    if ((await Array.fromAsync(first)).length > 0) return;
  }
  const message = `there is no set "${names.name}": quorate entities lists them`;
  throw new QuorateError('NOT_FOUND', message);
}

/** The shard of an entity. */
export function shardOf(id: string): number {
  return shardOfKey(id, shardCount);
}

/** Sends one request. @throws QuorateError UPGRADE_PENDING if the host takes no such requests */
async function askHost<Result>(
  { core, limits }: Look,
  { names, host }: { readonly names: Names; readonly host: string },
  request: OperatorRequest,
): Promise<Answer<Result>> {
  try {
    return await core.program.call(host, names.operatorTopic, request, limits());
  } catch (error) {
    if (!(error instanceof QuorateError)) throw error;
    const { code, message, retry } = error;
    if (code === 'NOT_FOUND' && message.includes('has no handler')) throw deaf(host, names);
    if (retry === 'same' || code === 'NOT_FOUND') return { again: { code, message } };
    throw error;
  }
}

/** Has the owner of an entity carry a request out. It waits for an owner that is changing. */
export async function askOwner<Result>(
  look: Look,
  names: Names,
  request: Order & { readonly id: string },
): Promise<Result> {
  const subject = names.subject(request.id);
  const leftMillis = () => look.limits().timeoutMillis as number;
  for (let tries = 1; ; tries++) {
    const hosts = await Hosts.read(look, names);
    if (hosts.all.length === 0) await assertSetExists(look, names);
    const owner = hosts.ownerOf(shardOf(request.id));
    let why = hosts.all.length === 0 ? 'no program hosts the set' : 'its owner is changing';
    if (owner !== null) {
      const whole = { ...request, token: owner.token, waitMillis: waitShare * leftMillis() };
      const asking = askHost<Result>(look, { names, host: owner.name }, whole);
      const answer = await asking.catch((error) => Promise.reject(doubtOf(error, subject)));
      if ('result' in answer) return answer.result;
      if ('failed' in answer) throw failureError(answer.failed);
      why = answer.again.message;
    }
    const pauseMillis = pauses.after(tries);
    if (hosts.all.length === 0 || leftMillis() < 2 * pauseMillis) {
      throw new QuorateError('UNREACHABLE', `nothing was done to ${subject}: ${why}`);
    }
    await new Promise<void>((next) => look.core.clock.after(pauseMillis, next));
  }
}

function doubtOf(error: unknown, subject: string): unknown {
  if (!hasCode(error, 'TIMEOUT') && !hasCode(error, 'DISCONNECTED')) return error;
  const { code, message } = error as QuorateError;
  const doubt = `the request for ${subject} was not confirmed, and may still take effect`;
  return new QuorateError(code, `${doubt} (${message})`);
}

function deaf(host: string, { name }: Names): QuorateError {
  const message =
    `${host} takes no requests of operators: upgrade that program from Quorate 0.3.0, or give ` +
    `its user the permission host for the entities "${name}"`;
  return new QuorateError('UPGRADE_PENDING', message);
}

/** Asks a host for its part of a view. @returns the result, or why there is none */
export async function askForView<Result>(
  look: Look,
  to: { readonly names: Names; readonly host: string },
  request: OperatorRequest,
): Promise<{ readonly result: Result } | { readonly warning: string }> {
  const { timeoutMillis = viewMillis, signal } = look.limits();
  const limits = () => ({ timeoutMillis: Math.min(viewMillis, waitShare * timeoutMillis), signal });
  try {
    const answer = await askHost<Result>({ ...look, limits }, to, request);
    if ('result' in answer) return answer;
    throw failureError('failed' in answer ? answer.failed : answer.again);
  } catch (error) {
    signal?.throwIfAborted();
    const { message } = error as Error;
    const isDeaf = hasCode(error, 'UPGRADE_PENDING');
    return { warning: isDeaf ? message : `${to.host} gave no answer: ${message}` };
  }
}
