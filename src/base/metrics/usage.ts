/**
 * The usage of a limit. Every part that can fill up, such as a queue, reports it under a name that
 * documents and metrics share. docs/reference/limits.md describes what happens when it is full.
 */

/** A limit and its present usage. */
export interface Usage {
  /** Kebab case. It never changes, because alarms depend on it. */
  readonly name: string;
  readonly unit: 'bytes' | 'items';
  readonly used: number;
  readonly limit: number;
  /** How often something was rejected, dropped or closed because the limit was reached, since the
   * server started. Null: not counted, because the log decides it. */
  readonly overflows: number | null;
}

/** A part of a server that has limits. */
export interface UsageSource {
  usages(): readonly Usage[];
}
