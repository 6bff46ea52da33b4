/**
 * Decides what a call of an entity is a part of. The library cannot see an `await`, so a call
 * belongs to the method that has made it, unless that method returns in the same turn of the event
 * loop.
 *
 * Invariant: no call leaves before the earlier runs of the calling entity are stored, and none
 * leaves for a run that has failed.
 */

import { invalidInput, QuorateError } from '../../core/base/errors.ts';
import type { ClientCore } from '../../service/client/core.ts';
import { failureError } from '../../service/client/fleet/sends.ts';
import { decodeValue } from '../../service/client/support/structured.ts';
import { waitsForItself } from './deadlocks.ts';
import { SelfCall } from './last-errors.ts';
import { withGrant } from './method-topics.ts';
import type { Ask, Final } from './open-call.ts';
import type { Router } from './router.ts';
import { currentRun, type Run } from './run.ts';

/** Calls a method of an entity. @param askOf checks the arguments, and may throw */
export function callEntity(router: Router, askOf: () => Ask): Promise<unknown> {
  const run = currentRun.getStore();
  if (run === undefined || run.state === 'returned') {
    return Promise.try(() => router.call(askOf())).then(resultOf);
  }
  const result: Promise<unknown> = callFrom(run, router, askOf)
    .then(resultOf)
    .catch(function rethrow(error) {
      // A method with several calls awaits only the first that fails. The other rejections, and
      // that of a call which nobody awaits, must not end the process.
      if (run.state === 'failed' || run.branch?.stopped.aborted || error instanceof SelfCall) {
        result.catch(() => {});
      } else if (error instanceof QuorateError) {
        // The stack then begins where the method awaits the call, and not in the library.
        for (const own of [error, error.cause]) {
          if (own instanceof Error) Error.captureStackTrace(own, rethrow);
        }
      }
      throw error;
    });
  return result;
}

async function callFrom(run: Run, router: Router, askOf: () => Ask): Promise<Final> {
  const { core, names } = router.deps;
  const { storage, gate, deps } = run.scene;
  const ask = askOf();
  const address = names.data(ask.id);
  // Another client may belong to another cluster, whose keys this host cannot write.
  const isLocal = isSameCluster(deps.core, core);
  if (isLocal && address === storage.prefix && run.state === 'running') {
    const error = new SelfCall('CONFLICT', waitsForItself(names.subject(ask.id)));
    deps.warn(error);
    throw error;
  }
  const name = run.nameOf(address, ask.method, ask.argument);
  await new Promise<void>((next) => core.clock.afterTurn(next));
  if (run.state === 'failed') throw invalidInput(`${run.subject} has failed, and makes no calls`);
  if (run.state === 'returned') {
    await gate.drained().catch(() => {
      run.state = 'failed';
      throw invalidInput(`the commit of ${run.subject} has failed, so it makes no calls`);
    });
    return router.call(ask, { run, name, branch: null, isNested: false });
  }
  const branch = run.openBranch();
  const isNested = isLocal && !ask.options.commitAlone;
  return branch.call({ set: names.name, id: ask.id, method: ask.method }, async () => {
    await gate.drained().catch(() => branch.runAgain('alike'));
    const outcome = await router.call(ask, { run, name, branch, isNested });
    return 'failed' in outcome ? withGrant(outcome, run, names) : outcome;
  });
}

function resultOf(outcome: Final): unknown {
  if ('result' in outcome) return decodeValue(outcome.result);
  if ('failed' in outcome) throw failureError(outcome.failed);
  throw new QuorateError('CONFLICT', 'the method will run again, and this run stores nothing');
}

/** A client may know only the beginning of its cluster's id, or nothing yet. */
function isSameCluster(one: ClientCore, other: ClientCore): boolean {
  const first = one.binding.clusterId ?? '';
  const second = other.binding.clusterId ?? '';
  return first.startsWith(second) || second.startsWith(first);
}
