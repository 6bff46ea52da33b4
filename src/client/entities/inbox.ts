/**
 * Runs the sends of one sender to one entity, from their rows (sends.ts). The commit of each run
 * deletes its row. A send that fails keeps its row, which says when it runs again.
 *
 * Invariant: no send begins after an earlier one of these that has not succeeded. The sends of
 * other senders have other rows, and go on.
 */

import { invalidInput } from '../../base/errors.ts';
import { oneLine } from '../../base/text/one-line.ts';
import { decodeValue, encodeValue } from '../support/structured.ts';
import type { Activation } from './activation.ts';
import { retryMillis } from './agenda.ts';
import type { Due } from './names.ts';
import { amend, type Done, transact } from './outermost.ts';
import { notHere } from './protocol.ts';
import type { Row } from './sends.ts';
import { type Inheritance, noResult, postpone, timedTask } from './timed-tasks.ts';

/** The longest pause before a row is read again, milliseconds. The wall clock may jump. */
const pauseMillisMax = 60_000;

const decoder = new TextDecoder();

interface Send extends Row {
  readonly key: string;
  readonly isSuspect: boolean;
}

/** Runs the first sends with the prefix of this item.
 * @returns the pause before the next ones, milliseconds; null: there are no more */
export async function deliver(
  entity: Activation,
  due: Due,
  limit: number,
  inheritance: Inheritance,
): Promise<number | null> {
  const { deps, shard } = entity;
  const { token, signal } = shard.lock;
  using _ = entity.keep();
  const rows = await deps.keys.range({ prefix: due.key }, { limit, signal });
  const runs: (readonly [Send, Done])[] = [];
  let hasFailed = false;
  for (const { key, value, createRevision } of rows.keys) {
    const row = decodeValue(value) as Row;
    const leftMillis = (row.retryAt ?? 0) - deps.core.clock.wallMillis();
    if (leftMillis > 0 && runs.length === 0) return Math.min(leftMillis, pauseMillisMax);
    if (leftMillis > 0 || hasFailed) break;
    const isSuspect = inheritance.isSuspect(row, createRevision < token);
    const send = { ...row, key: decoder.decode(key), isSuspect };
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
  if (outcome === undefined || failed === undefined)
    return rows.more || runs.length < rows.keys.length ? 0 : null;
  if (!('failed' in outcome)) return retryMillis;
  const [{ key, method, argument, ...before }, done] = failed;
  const { counts, at, changes } = postpone(entity, before, done, outcome.failed);
  const later: Row = { method, argument, ...counts, retryAt: at };
  await amend(entity, () => [{ key, value: encodeValue(later, 'the send') }, ...changes]);
  return 0;
}

function run(entity: Activation, send: Send, mayBegin: () => boolean): Promise<Done> {
  const { key, method: name, argument, isSuspect } = send;
  entity.wasCalled = true;
  return transact(entity, {
    ...timedTask,
    title: `the sent method "${oneLine(name, 64)}"`,
    name: key,
    isSuspect,
    mayBeRepeat: false,
    check: () => (mayBegin() ? null : notHere),
    async invoke(state, context) {
      const method = entity.deps.definition.methods.get(name);
      if (method === undefined) throw invalidInput('its owner has no such method');
      await method(state, decodeValue(argument) as never, context);
      return noResult;
    },
    finish: () => ({ changes: [{ key, value: null }] }),
  });
}
