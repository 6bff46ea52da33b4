/**
 * Answers the requests of operators at a host.
 *
 * Invariant: `show`, `stuck` and `cancel` take no lock and load no entity, so they also work while
 * a method hangs, and while that method keeps its shard from moving.
 */

import * as v from 'valibot';
import { QuorateError } from '../../../core/base/errors.ts';
import { oneLine } from '../../../core/base/text/one-line.ts';
import type { Activation } from '../activation.ts';
import type { EntityRun } from '../entity-view-shapes.ts';
import { holds } from '../hold.ts';
import type { HostDeps } from '../host-deps.ts';
import { notHere } from '../protocol.ts';
import type { ShardHost } from '../shard-host.ts';
import { activityOf, problemOf, viewOfRun } from './activity.ts';
import { control } from './controls.ts';
import { holderCommand, holderText } from './holder-text.ts';
import { shardOf } from './hosts.ts';
import { type Answer, operatorRequest, type Problem, type Shown } from './requests.ts';

/** Most entities in the answer to `stuck`, which must fit into a message. */
const problemsMax = 4000;

/** Answers a message of the operator's topic. @param shards those that this host owns */
export async function answerOperator(
  data: unknown,
  shards: ReadonlyMap<number, ShardHost>,
  deps: HostDeps,
): Promise<Answer> {
  const request = v.parse(operatorRequest, data);
  if (request.op === 'stuck') {
    return { result: problemsOf(shards, request.oldMillis, deps).take(problemsMax).toArray() };
  }
  const { id, op, token } = request;
  const host = shards.get(shardOf(id));
  if (host?.shard.lock.token !== token) return notHere as Answer;
  const resident = host.residents.get(id);
  if (op === 'cancel') return resident === undefined ? { result: null } : cancel(resident.entity);
  if (op !== 'show') return control(host, request);
  return {
    result: { activity: activityOf(resident), ...deps.errors.of(id) } satisfies Shown,
  };
}

function* problemsOf(
  shards: ReadonlyMap<number, ShardHost>,
  oldMillis: number,
  { errors }: HostDeps,
): Generator<Problem> {
  for (const { residents } of shards.values()) {
    for (const [id, resident] of residents) {
      const words = problemOf(resident, oldMillis);
      if (words !== null) yield [id, words];
    }
  }
  for (const [id, { method, reason }] of errors.failing()) {
    if (!shards.has(shardOf(id))) continue;
    yield [id, `its last call of "${oneLine(method, 64)}" has failed: ${reason}`];
  }
}

/** @returns the run that has ended without storing anything; null: none was under way */
async function cancel(entity: Activation): Promise<Answer<EntityRun | null>> {
  const { run, runEnded, subject } = entity;
  if (run === null || run.hasEnded) {
    const holder = holds.get(entity)?.origin;
    if (holder === undefined) return { result: null };
    const why = `it runs nothing, but ${holderText(holder)} holds it`;
    const advice = `to end that, run: ${holderCommand('cancel', holder)}`;
    const message = `nothing was done to ${subject}: ${why}; ${advice}`;
    return { failed: { code: 'CONFLICT', message } };
  }
  const view = viewOfRun(run);
  run.abort(
    new QuorateError('STOPPING', 'an operator has cancelled it, and it has stored nothing'),
  );
  await runEnded;
  return { result: view };
}
