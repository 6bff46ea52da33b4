/**
 * The arguments and options of the calls about state machines: a schema for each, and the
 * defaults of the options.
 */

import * as v from 'valibot';
import { callback, count, flag, having, objectOf, optionsOf } from '../../core/base/arguments.ts';
import {
  call,
  callOptions,
  limits,
  lockName,
  once,
  repeating,
} from '../../service/client/arguments.ts';
import { line } from '../../service/client/support/bytes.ts';
import { machineNameBytesMax } from '../../service/model/limits.ts';
import type { MachineOptions, SubmitOptions } from './machine-shapes.ts';

/** The `apply` of a machine. An async function would change the state at any later time. */
const machineApply = v.pipe(
  callback<MachineOptions<object, unknown, unknown>['apply']>(),
  v.check((apply) => apply.constructor.name !== 'AsyncFunction', 'must not be async'),
);

/** The functions that check and parse the arguments of `client.machine`. */
export const takes = {
  machine: call({
    name: v.pipe(line(1, machineNameBytesMax), lockName),
    options: objectOf<MachineOptions<object, unknown, unknown>>()({
      ...limits,
      initial: having<object>('an object, an array or a Map, which apply changes in place', {}),
      apply: machineApply,
      version: v.optional(count, 1),
      snapshotBytes: v.optional(count, 1024 * 1024),
      force: v.optional(flag, false),
      onError: repeating.onError,
    }),
  }),
};

/** The functions that check and parse the arguments of the methods of `StateMachine`. */
export const machineTakes = {
  submit: call({
    options: optionsOf<SubmitOptions>()({ ...limits, ...once, version: v.optional(count) }),
  }),
  read: call({ query: v.optional(callback<(state: object) => unknown>()), options: callOptions }),
};
