/**
 * The events that directed faults can observe. They occur before the effects of a step are
 * executed, and before an answer is sent.
 */

import type { Entry } from '../../../src/core/raft/types.ts';
import type { TrackedMember } from '../checkers/tracked-member.ts';
import type { SimClient } from '../workloads/workload.ts';

/** An event. */
export type Observation =
  /** A core output entries to be written. None of the effects has been executed yet. */
  | {
      readonly type: 'appends';
      readonly tracked: TrackedMember;
      readonly entries: readonly Entry[];
      /** Whether the member appends as leader. */
      readonly leads: boolean;
    }
  /** The oldest pending write of a member is on its disk. Nothing was sent about it yet. */
  | { readonly type: 'written'; readonly tracked: TrackedMember }
  | { readonly type: 'elected'; readonly tracked: TrackedMember }
  /** A client sent a request. */
  | { readonly type: 'asked'; readonly client: SimClient };
