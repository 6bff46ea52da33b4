/**
 * The planner's reports for `members plan` and `members why`: plain data. The planner and the
 * runner make them, the command line shows them. They have names instead of ids for people.
 */

/** A set of voters and its state. */
export interface QuorumReport {
  readonly voters: readonly string[];
  readonly alive: readonly string[];
  readonly majority: number;
  /** How many more live voters may fail before the majority is lost; negative: it is lost. */
  readonly tolerates: number;
  /** Such as `any 2 servers, or any 1 zone`. Unhealthy and drained voters count as failed. */
  readonly survives: string;
}

/** What the planner would do now, and why. */
export interface PlanReport {
  /** The name of the leader, which reports this. */
  readonly leader: string;
  readonly term: number;
  /** Index of the configuration that the plan is based on. */
  readonly configurationIndex: number;
  /** `change`: a change is wanted now; `rest`: `reason` is the rule that prevents one. */
  readonly outcome: 'change' | 'rest';
  readonly reason: string;
  /** One line for each fact behind the decision, such as which member is dead and who saw it. */
  readonly evidence: readonly string[];
  /** One line for each step, such as `promote s6`; empty at rest. */
  readonly changes: readonly string[];
  readonly now: QuorumReport;
  /** The joint phase, in which both sets must decide; null when the voters do not change. */
  readonly during: { readonly old: QuorumReport; readonly next: QuorumReport } | null;
  readonly after: QuorumReport | null;
  /** How many log entries each member lacks, if the leader knows. @default not reported */
  readonly lags?: readonly { readonly memberId: number; readonly entries: number }[];
}

/** The states that `members why` reports. */
export const memberStates = [
  'voter',
  'standby',
  'learner',
  'replica',
  'leaving',
  'joining',
  'removed',
  'unknown',
] as const;

/** The state of one server and what it waits for. */
export interface WhyReport {
  readonly name: string;
  readonly memberId: number | null;
  /** `joining`: it asks to join; `unknown`: there is no such server. */
  readonly state: (typeof memberStates)[number];
  /** What it waits for and what was observed, one line each, the most important first. */
  readonly lines: readonly string[];
}

/** A committed configuration. Lists begin with the oldest. */
export interface HistoryRow {
  readonly index: number;
  readonly term: number;
  /** The leader's time when it was proposed, milliseconds since 1970. */
  readonly timeMillis: number;
  readonly voters: readonly string[];
  readonly learners: readonly string[];
  readonly joint: boolean;
  readonly reason: string;
}
