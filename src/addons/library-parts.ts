/**
 * The add-ons that give the client library methods. client/library-part.ts has their interface.
 */

import { EntityCalls } from './entities/library-part.ts';
import { MachineCalls } from './machines/library-part.ts';
import { ShardCalls } from './shards/library-part.ts';

export const libraryParts = [EntityCalls, ShardCalls, MachineCalls] as const;
