/**
 * What an operator or a test sees of entities, and what its requests return: plain shapes, part of
 * the public API. Times are milliseconds since 1970.
 */

import type { CallOptions } from '../../service/client/types/calls.ts';

/** A set of entities that has hosts, or keys. */
export interface EntitySetSummary {
  readonly name: string;
  /** The programs that host the set, the oldest first. Empty: none runs. */
  readonly hosts: readonly { readonly name: string; readonly shards: number }[];
  /** How many of the set's 256 shards have no owner. */
  readonly unownedShards: number;
  /** The numbers of stored values, of alarms, and of sends that have not run yet. */
  readonly values: number;
  readonly alarms: number;
  readonly sends: number;
}

/** Options of `listEntities`. */
export interface ListEntitiesOptions extends CallOptions {
  /** Only the ids that begin with this text. @default all */
  readonly prefix?: string | undefined;
  /** The `next` of the page before. @default the first page */
  readonly after?: string | undefined;
  /** The most entities of the page, up to 1,000. @default 100 */
  readonly limit?: number | undefined;
  /** Only the entities with an old or failing call, alarm or send. This asks every host, and reads
   * the keys of all alarms and sends of the set. @default false */
  readonly stuck?: boolean | undefined;
  /** With `stuck`: from this age on, a task is old, milliseconds. @default 10000 */
  readonly oldMillis?: number | undefined;
}

/** A page of entities, in the order of their keys. */
export interface EntityPage {
  /** `problems` says in words why an entity is stuck. It is empty without the option `stuck`. */
  readonly entities: readonly { readonly id: string; readonly problems: readonly string[] }[];
  /** The option `after` for the next page; null: this page is the last. */
  readonly next: string | null;
  /** With `stuck`: for each host that gave no answer, why not. Its stuck calls are missing. */
  readonly warnings: readonly string[];
}

/** A failure of a call, an alarm or a send. */
export interface EntityFailure {
  readonly at: number;
  /** Names the task, the entity and the cause. */
  readonly message: string;
  /** The stack of what the program has thrown; null: it has thrown nothing, or no error. */
  readonly stack: string | null;
}

/** An alarm or a send that has not run yet, or has not succeeded. */
export interface EntityTimer {
  /** When it runs next, milliseconds since 1970. Null: it is a send that runs as soon as it can. */
  readonly at: number | null;
  /** How often it has failed in a row. */
  readonly failures: number;
  /** Whether it waits for at least an hour, because it has crashed hosts. */
  readonly isHeldBack: boolean;
  /** Its last failure, which is stored with it. */
  readonly error: EntityFailure | null;
}

/** A send in the inbox of an entity. */
export interface EntitySend extends EntityTimer {
  readonly method: string;
  readonly argument: unknown;
}

/** The call, alarm or send that an entity runs now. */
export interface EntityRun {
  readonly kind: 'call' | 'alarm' | 'send';
  /** Null for the alarm. */
  readonly method: string | null;
  readonly ageMillis: number;
  /** The calls of other entities that it waits for; at most 100. */
  readonly awaits: readonly {
    readonly set: string;
    readonly id: string;
    readonly method: string;
  }[];
}

/** The outermost call, alarm or send of a transaction. */
export interface EntityHolder {
  readonly set: string;
  readonly id: string;
  /** Null for the alarm. */
  readonly method: string | null;
}

/** What only the owner knows of an entity. */
export interface EntityActivity {
  /** Whether the state that `load` has built is in memory. */
  readonly isLoaded: boolean;
  readonly running: EntityRun | null;
  /** For how long another entity's transaction has held this one; null: none holds it. */
  readonly heldMillis: number | null;
  /** The task whose transaction holds it. Cancel that one to end the hold. */
  readonly heldBy: EntityHolder | null;
  /** How many calls of each method wait at the owner. More may wait in their callers. */
  readonly waiting: readonly { readonly method: string; readonly calls: number }[];
}

/** One entity. Every id exists, so an unused one has an empty view. */
export interface EntityView {
  readonly set: string;
  readonly id: string;
  readonly shard: number;
  /** The name of the program that owns it; null: none does. */
  readonly owner: string | null;
  /** Its stored values, decoded and sorted by key. */
  readonly storage: ReadonlyMap<string, unknown>;
  /** The keys of the cluster that somebody has overwritten with bytes which the library cannot
   * decode. The other fields leave them out. */
  readonly damagedKeys: readonly string[];
  readonly alarm: (EntityTimer & { readonly at: number }) | null;
  /** The sends to this entity: at most 100, the failing ones first. */
  readonly sends: readonly EntitySend[];
  readonly sendCount: number;
  /** Null: there is no owner, or it gave no answer. `warning` then says why. */
  readonly activity: EntityActivity | null;
  readonly warning: string | null;
  /** The latest failure that its owner remembers, or that is stored with its alarm or `sends`. */
  readonly lastError: EntityFailure | null;
  /** Whether the method or the alarm of `lastError` has since run without an error. */
  readonly hasRecovered: boolean;
}

/** Options of `ringEntity`. */
export interface RingEntityOptions extends CallOptions {
  /** Runs only the alarm and the sends that are due, have failed or are held back. Without this
   * option, those that are due in a month run too. @default false */
  readonly due?: boolean | undefined;
}

/** What `ringEntity` has run. */
export interface Rung {
  readonly alarm: boolean;
  readonly sends: number;
}
