/**
 * The requests of an operator to the hosts of a set, and their answers.
 *
 * They have a topic of their own (names.ts). So a permission to call does not allow them, the calls
 * that wait for a hanging method take none of their room, and a host of 0.3.0 never sees them.
 */

import * as v from 'valibot';
import type { Failure } from '../../../service/client/fleet/handlers.ts';
import type { EntityActivity, EntityFailure } from '../entity-view-shapes.ts';

const ofEntity = {
  id: v.string(),
  /** The fencing token of the owner that is meant. No other may carry the request out. */
  token: v.number(),
  /** How long the request may wait for its turn, milliseconds. */
  waitMillis: v.number(),
};

/** The schema of a request. */
export const operatorRequest = v.variant('op', [
  v.object({ op: v.literal('stuck'), oldMillis: v.number() }),
  v.object({
    op: v.picklist(['show', 'cancel', 'ring', 'ringDue', 'reload', 'delete']),
    ...ofEntity,
  }),
  v.object({ op: v.literal('drop'), method: v.string(), ...ofEntity }),
]);

/** A request to a host. */
export type OperatorRequest = v.InferOutput<typeof operatorRequest>;

/** A request to the owner of one entity. */
export type EntityRequest = Exclude<OperatorRequest, { op: 'stuck' }>;

/** What an operator wants done to an entity. `ringDue` runs only what is due or has failed. */
export type Order =
  | { readonly op: 'cancel' | 'ring' | 'ringDue' | 'reload' | 'delete' }
  | { readonly op: 'drop'; readonly method: string };

/** The answer of a host. With `again`, it has done nothing, and the next owner may be asked. */
export type Answer<Result = unknown> =
  { readonly result: Result } | { readonly failed: Failure } | { readonly again: Failure };

/** The result of `show`. */
export interface Shown {
  readonly activity: EntityActivity;
  readonly lastError: EntityFailure | null;
  readonly hasRecovered: boolean;
}

/** An entity, and why it is stuck. The result of `stuck` is a list of these. */
export type Problem = readonly [id: string, words: string];
