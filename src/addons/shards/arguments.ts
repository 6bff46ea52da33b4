/**
 * The arguments and options of the calls about shards: a schema for each, and the
 * defaults of the options.
 */

import * as v from 'valibot';
import { callback, objectOf, wholeFrom } from '../../core/base/arguments.ts';
import {
  call,
  callOptions,
  duration,
  lockName,
  repeating,
} from '../../service/client/arguments.ts';
import { bytes, line } from '../../service/client/support/bytes.ts';
import { shardsMax, shardValueBytesMax } from '../../service/model/limits.ts';
import type { ShardHandler, ShardsOptions } from './shard-shapes.ts';

/** The functions that check and parse the arguments of `client.shards`. */
export const takes = {
  shards: call({
    name: lockName,
    options: objectOf<ShardsOptions>()({
      ...repeating,
      count: wholeFrom(1, shardsMax),
      value: v.optional(line(0, shardValueBytesMax)),
      stopMillis: v.optional(duration, 30_000),
      onError: v.optional(callback<NonNullable<ShardsOptions['onError']>>()),
    }),
    handler: v.optional(callback<ShardHandler>()),
  }),
};

/** The functions that check and parse the arguments of the methods of `Shards`. */
export const shardsTakes = call({ key: bytes, options: callOptions });
