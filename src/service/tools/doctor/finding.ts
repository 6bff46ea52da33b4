/**
 * The result of one check of `quorate doctor`.
 */

/** The result of a check. `problem`: a server or the cluster will not work; `warning`: it will work
 * badly, or not in every case. */
export interface Finding {
  /** One word that names what was checked, such as `disk`. */
  readonly check: string;
  readonly verdict: 'ok' | 'warning' | 'problem';
  /** The text for the operator: what was found, and what to do. */
  readonly message: string;
}

/** Makes a finding. */
export function finding(check: string, verdict: Finding['verdict'], message: string): Finding {
  return { check, verdict, message };
}
