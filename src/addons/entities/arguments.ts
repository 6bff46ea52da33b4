/**
 * The arguments and options of the calls about entities: a schema for each, and the
 * defaults of the options.
 */

import * as v from 'valibot';
import {
  callback,
  count,
  flag,
  isPlain,
  objectOf,
  optionsOf,
  take,
  wrong,
} from '../../core/base/arguments.ts';
import {
  call,
  callOptions,
  duration,
  limits,
  lockName,
  once,
  repeating,
  waitLimit,
} from '../../service/client/arguments.ts';
import { actions, ttl } from '../../service/client/calls/key-ops.ts';
import { line } from '../../service/client/support/bytes.ts';
import { machineNameBytesMax } from '../../service/model/limits.ts';
import type {
  EntitiesOptions,
  EntityCallOptions,
  EntityMethods,
  SendOptions,
} from './entity-shapes.ts';
import type { ListEntitiesOptions, RingEntityOptions } from './entity-view-shapes.ts';

/** The options of `entities`, whatever the state. */
type Hosting = EntitiesOptions<never, EntityMethods>;

/** The methods of entities, as a Map. An entity must keep the names that every object has. */
const entityMethods = v.pipe(
  v.custom<EntityMethods>(isPlain, 'an object of functions'),
  v.transform((methods) => {
    const checked = Object.entries(methods).map(([name, method]) => {
      if (!isMethodName(name)) throw wrong('cannot be the name of a method', name);
      return [name, take(callback<typeof method>(), method, name).bind(methods)] as const;
    });
    return new Map(checked);
  }),
);

/** Whether entities may have a method of this name. `await` calls `then`, `JSON.stringify` calls
 * `toJSON`, and other code calls the methods of `Object`. */
export function isMethodName(name: string): boolean {
  return name !== 'then' && name !== 'toJSON' && !(name in Object.prototype);
}

const setName = v.pipe(line(1, machineNameBytesMax), lockName);
const entityId = line(1, 255);

const ofEntity = call({ set: setName, id: entityId, options: callOptions });

/** The functions that check and parse the arguments of the client's calls about entities. */
export const takes = {
  entities: call({
    name: setName,
    options: v.optional(
      objectOf<Hosting>()({
        load: callback<Hosting['load']>(),
        methods: entityMethods,
        alarm: v.optional(callback<NonNullable<Hosting['alarm']>>()),
        unload: v.optional(callback<NonNullable<Hosting['unload']>>()),
        idleMillis: v.optional(duration, 60_000),
        ttlMillis: v.optional(ttl, 3000),
        runMillisMax: v.optional(duration, 300_000),
        resultBytesMax: v.optional(count, 256 * 1024 * 1024),
        onError: repeating.onError,
      }),
    ),
  }),
  entitySets: call({ options: callOptions }),
  listEntities: call({
    set: setName,
    options: optionsOf<ListEntitiesOptions>()({
      ...limits,
      prefix: v.optional(line(0, 255), ''),
      after: v.optional(entityId),
      limit: v.optional(v.pipe(count, v.maxValue(1000, 'at most 1000')), 100),
      stuck: v.optional(flag, false),
      oldMillis: v.optional(waitLimit, 10_000),
    }),
  }),
  showEntity: ofEntity,
  cancelEntity: ofEntity,
  ringEntity: call({
    set: setName,
    id: entityId,
    options: optionsOf<RingEntityOptions>()({ ...limits, due: v.optional(flag, false) }),
  }),
  reloadEntity: ofEntity,
  deleteEntity: ofEntity,
  dropSends: call({ set: setName, id: entityId, method: line(1, 1024), options: callOptions }),
};

/** The delay of an alarm or a send, milliseconds. A time in the past means now. */
const entityDelay = v.pipe(
  v.number('a number'),
  v.maxValue(1e12, 'a delay of at most 30 years'),
  v.transform((millis) => Math.max(0, millis)),
);

/** The functions that check and parse the arguments of entities, and of their storage. */
export const entityTakes = call({
  id: entityId,
  options: optionsOf<EntityCallOptions>()({
    ...limits,
    ...once,
    timeoutMillis: v.optional(v.pipe(duration, v.maxValue(3_600_000, 'an hour at most')), 30_000),
    commitAlone: v.optional(flag, false),
  }),
  sendOptions: optionsOf<SendOptions>()({ delayMillis: v.optional(entityDelay, 0) }),
  actions,
  key: line(1, 255),
  prefix: v.optional(line(0, 255), ''),
  delayMillis: v.nullable(entityDelay),
});
