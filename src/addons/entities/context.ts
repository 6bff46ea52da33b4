/**
 * What `load`, a method and `alarm` get: the storage, the alarm, `send` and `also`. This file
 * checks their arguments, and turns each into a change of the run.
 */

import { invalidInput, type QuorateError } from '../../core/base/errors.ts';
import { entityTakes } from './arguments.ts';
import type { EntityContext, EntityStorage } from './entity-shapes.ts';
import { encoded } from './protocol.ts';
import { currentRun, type Run } from './run.ts';
import { methodsOf, receiverOf, rowOf } from './sends.ts';
import { decoded } from './storage.ts';

/** The context of a method or an alarm. It writes only while that run lasts. */
export function contextOf(run: Run): EntityContext {
  return contextWith(run, () => run);
}

/** The context of `load`. The state may keep it, so it writes for the run whose code uses it. */
export function contextOfLoad(first: Run): EntityContext {
  return contextWith(first, () => {
    const run = currentRun.getStore();
    return run?.scene === first.scene ? run : first;
  });
}

/** The error for an alarm in a program that has no function for it. */
export function noAlarm(): QuorateError {
  return invalidInput('these entities have no function "alarm" in this program');
}

function contextWith(first: Run, runNow: () => Run): EntityContext {
  const { storage, deps } = first.scene;
  const running = (): Run => {
    const run = runNow();
    run.assertRunning();
    return run;
  };
  const timeAfter = (millis: number) => Math.ceil(deps.core.clock.wallMillis() + millis);
  return {
    id: storage.place.id,
    storage: viewOf(first, running),
    get signal() {
      return runNow().signal;
    },
    get user() {
      return runNow().task.user;
    },
    get callId() {
      return runNow().callId;
    },
    setAlarm(delayMillis) {
      const millis = entityTakes.delayMillis(delayMillis);
      if (millis === null) return running().draft.setAlarm(undefined);
      if (deps.definition.alarm === undefined) throw noAlarm();
      running().draft.setAlarm({ at: timeAfter(millis), id: deps.newId(), failures: 0 });
    },
    send(entity, options) {
      const receiver = receiverOf(entity);
      const { delayMillis } = entityTakes.sendOptions(options);
      return methodsOf((method, argument, surplus) => {
        if (surplus !== undefined) throw invalidInput('pass options to send, not to the method');
        const { effects, scene } = running();
        const at = delayMillis > 0 ? timeAfter(delayMillis) : 0;
        const sender = { address: storage.prefix, token: scene.token };
        effects.push(rowOf({ sender, receiver, method, argument, at }));
      }) as never;
    },
    also(actions) {
      const ops = entityTakes.actions(actions);
      running().effects.push(...ops.map((op) => ({ op })));
    },
  };
}

function viewOf({ scene: { storage } }: Run, running: () => Run): EntityStorage {
  return {
    get: (key) => decoded(storage.get(entityTakes.key(key))),
    list(prefix) {
      const begin = entityTakes.prefix(prefix);
      const keys = storage.keys().filter((key) => key.startsWith(begin));
      return new Map(keys.sort().map((key) => [key, decoded(storage.get(key)) as never]));
    },
    put: (key, value) => running().draft.put(entityTakes.key(key), encoded(value, 'the value')),
    delete: (key) => running().draft.delete(entityTakes.key(key)),
    deleteAll: () => running().draft.deleteAll(),
  };
}
