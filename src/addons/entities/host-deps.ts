/**
 * What all entities of one host share.
 */

import type { FleetDeps } from '../../service/client/support/fleet.ts';
import type { takes } from './arguments.ts';
import type { LastErrors } from './last-errors.ts';
import type { MethodMeters } from './method-meters.ts';
import type { Names } from './names.ts';
import type { Notifier } from './notifier.ts';
import type { ResultLeases } from './result-leases.ts';
import type { Suspects } from './suspects.ts';

/** The checked options of a program that hosts entities. */
export type Definition = NonNullable<ReturnType<typeof takes.entities.options>>;

/** The parts of a host. */
export interface HostDeps extends FleetDeps {
  readonly names: Names;
  readonly definition: Definition;
  readonly shardOf: (id: string) => number;
  readonly results: ResultLeases;
  readonly notifier: Notifier;
  readonly errors: LastErrors;
  readonly suspects: Suspects;
  readonly meters: MethodMeters;
  /** Makes an id that no program has made before. */
  readonly newId: () => string;
  /** Gets the errors that no caller gets. PERMISSION_DENIED ends the host. */
  readonly report: (error: unknown) => void;
  /** Like `report`, for an error that does not keep the host from serving its entities. */
  readonly warn: (error: unknown) => void;
}
