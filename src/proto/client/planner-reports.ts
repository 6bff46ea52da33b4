/**
 * The planner's reports for `members plan` and `members why`. The planner and the runner make them,
 * the library returns them. They are messages of quorate.proto, which describes their fields. These
 * types add what a schema cannot say: the values of a string, and which messages are always set.
 */

import type { Decoded } from '../../base/decoded.js';
import type * as v1 from '../generated/types/quorate/v1/quorate.js';

/** A set of voters and its state. */
export interface QuorumReport extends v1.PlanResponse_Quorum {}

/** What the planner would do now, and why. A field that is not set is null. */
export interface PlanReport extends v1.PlanResponse {
  readonly outcome: 'change' | 'rest';
  readonly now: QuorumReport;
  readonly during: { readonly old: QuorumReport; readonly next: QuorumReport } | null;
  readonly after: QuorumReport | null;
  readonly lags: readonly { readonly memberId: number; readonly entries: number }[];
}

/** The state of one server and what it waits for. A field that is not set is null. */
export interface WhyReport extends Decoded<v1.WhyResponse> {
  readonly state:
    | 'voter'
    | 'standby'
    | 'learner'
    | 'replica'
    | 'leaving'
    | 'joining'
    | 'removed'
    | 'unknown';
}

/** A committed configuration. Lists begin with the oldest. */
export interface HistoryRow extends v1.HistoryResponse_Configuration {}
