/**
 * Decides when a newer version of the state machine may become active: once every member supports
 * it. Dead members count too, because one that came back without support would have to stop. An
 * operator who does not want to wait for a member removes it. Pure; the leader's version gate
 * (replica/consensus/version-gate.ts) supplies the data.
 */

/** What a member has reported about the versions of the state machine that it supports. */
export interface VersionWitness {
  readonly name: string;
  /** The newest state machine version that the member supports; null: it has not reported any. */
  readonly newest: number | null;
}

/** Whether a newer version of the state machine can become active, and which members prevent it. */
export interface VersionOutlook {
  /** The state machine version to activate by a log entry now; null: none. */
  readonly raiseTo: number | null;
  /** The newest version that any member supports, if that version is not active yet; otherwise
   * null. */
  readonly next: number | null;
  /** The members that do not support `next` yet. */
  readonly lagging: readonly VersionWitness[];
}

/**
 * Finds the newest state machine version that all members support, and the members that lag.
 * @param active the version that is active now
 * @param members all members of the configuration, including learners
 */
export function versionOutlook(active: number, members: readonly VersionWitness[]): VersionOutlook {
  const known = members.map(({ newest }) => newest ?? 0);
  const next = Math.max(active, ...known);
  if (next === active) return { raiseTo: null, next: null, lagging: [] };
  const common = Math.min(...known);
  return {
    raiseTo: common > active ? common : null,
    next,
    lagging: members.filter(({ newest }) => (newest ?? 0) < next),
  };
}

/** One line for operators that names the members for which the next state machine version waits;
 * null: it waits for none. */
export function whyNotNewer({ next, lagging }: Omit<VersionOutlook, 'raiseTo'>): string | null {
  if (next === null || lagging.length === 0) return null;
  const who = lagging.map(({ name, newest }) => {
    return newest === null ? `${name} (no information)` : `${name} (has ${newest})`;
  });
  return `version ${next} waits for ${who.join(', ')}: upgrade or remove them`;
}
