/**
 * The types that the add-ons add to the package. They stand apart from library-parts.ts, because
 * the package exports every name of this file.
 */

export type * from './entities/entity-shapes.ts';
export type * from './entities/entity-view-shapes.ts';
export type * from './machines/machine-shapes.ts';
export type * from './shards/shard-shapes.ts';
