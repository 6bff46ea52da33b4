/**
 * Runs the sends of one sender to one entity, from their rows (sends.ts). The commit of each run
 * deletes its row. A send that fails keeps its row, which says when it runs again.
 *
 * Invariant: no send begins after an earlier one of these that has not succeeded. The sends of
 * other senders have other rows, and go on.
 */

import { invalidInput } from '../../core/base/errors.ts';
import { oneLine } from '../../core/base/text/one-line.ts';
import { decodeValue, encodeValue } from '../../service/client/support/structured.ts';
import type { Activation } from './activation.ts';
import { retryMillis } from './agenda.ts';
import type { Due } from './names.ts';
import { amend, type Done, transact } from './outermost.ts';
import { notHere } from './protocol.ts';
import { type Row, rowIn } from './sends.ts';
import { type Handled, type Inheritance, noResult, postpone, timedTask } from './timed-tasks.ts';

/** The longest pause before a row is read again, milliseconds. The wall clock may jump. */
const pauseMillisMax = 60_000;

const decoder = new TextDecoder();

interface Send extends Row {
  readonly key: string;
  readonly isSuspect: boolean;
}

/** Which of an item's sends are to run. */
export interface Delivery {
  readonly limit: number;
  /** Whether a send that has failed runs before its pause is over. */
  readonly isEarly: boolean;
}

/** Runs the first sends with the prefix of this item. The caller must keep the entity. */
export async function deliver(
  entity: Activation,
  due: Due,
  { limit, isEarly }: Delivery,
  inheritance: Inheritance,
): Promise<Handled> {
  const { deps, shard } = entity;
  const { token, signal } = shard.lock;
  const rows = await deps.keys.range({ prefix: due.key }, { limit, signal });
  const runs: (readonly [Send, Done])[] = [];
  let hasFailed = false;
  for (const { key, value, createRevision } of rows.keys) {
    const name = decoder.decode(key);
    // A row in another shard than that of its entity would give the entity two owners.
    const row = deps.shardOf(due.id) === shard.number ? rowIn(name, value) : null;
    if (row === null && runs.length === 0) return await discard(entity, name);
    if (row === null) break;
    const leftMillis = isEarly ? 0 : (row.retryAt ?? 0) - deps.core.clock.wallMillis();
    if (leftMillis > 0 && runs.length === 0) {
      return { ran: 0, stopped: null, pauseMillis: Math.min(leftMillis, pauseMillisMax) };
    }
    if (leftMillis > 0 || hasFailed) break;
    const isSuspect = inheritance.isSuspect(row, createRevision < token);
    const send = { ...row, key: name, isSuspect };
    const done = await run(entity, send, () => shard.isOpen && !hasFailed);
    runs.push([send, done]);
    if (!('result' in done.outcome)) break;
    void done.confirmed.then((outcome) => {
      hasFailed ||= !('result' in outcome);
    });
  }
  const outcomes = await Promise.all(runs.map(([, { confirmed }]) => confirmed));
  const first = outcomes.findIndex((outcome) => !('result' in outcome));
  const [outcome, failed] = [outcomes[first], runs[first]];
  if (outcome === undefined || failed === undefined) {
    const hasMore = rows.more || runs.length < rows.keys.length;
    return { ran: runs.length, stopped: null, pauseMillis: hasMore ? 0 : null };
  }
  if (!('failed' in outcome)) return { ran: first, stopped: outcome, pauseMillis: retryMillis };
  const [{ key, method, argument, trace, ...before }, done] = failed;
  const { counts, at } = postpone(entity, before, outcome, done.thrown);
  const later: Row = { method, argument, ...counts, retryAt: at, trace };
  await amend(entity, () => [{ key, value: encodeValue(later, 'the send') }]);
  return { ran: first, stopped: outcome, pauseMillis: 0 };
}

/** Deletes a row that the library has not written. It would hold up the sends behind it. */
async function discard({ shard, deps }: Activation, key: string): Promise<Handled> {
  await shard.store.commit([{ key, value: null }]);
  deps.warn(invalidInput(`the key "${oneLine(key, 256)}" is no valid send, and was deleted`));
  return { ran: 0, stopped: null, pauseMillis: 0 };
}

function run(entity: Activation, send: Send, mayBegin: () => boolean): Promise<Done> {
  const { key, method: name, argument, isSuspect } = send;
  entity.wasCalled = true;
  const title = `the sent method "${oneLine(name, 64)}"`;
  const method = entity.deps.definition.methods.get(name);
  return transact(entity, {
    ...timedTask,
    kind: 'send',
    method: name,
    title,
    name: key,
    trace: send.trace,
    isSuspect,
    round: send.failures,
    mayBeRepeat: false,
    check() {
      if (!mayBegin()) return notHere;
      if (method !== undefined) return null;
      const advice = 'deploy the method, or delete these sends with "quorate entities drop"';
      const message = `${title} of ${entity.subject} failed: its owner has no such method`;
      return { failed: { code: 'HANDLER_FAILED', message: `${message}; ${advice}` } };
    },
    async invoke(state, context) {
      await method?.(state, decodeValue(argument) as never, context);
      return noResult;
    },
    finish: () => ({ changes: [{ key, value: null }] }),
  });
}
