/**
 * The usage of a limit. Every part that can fill up, such as a queue, reports its usage under a
 * name that the documentation and the metrics share. docs/reference/limits.md describes what
 * happens when a limit is reached.
 */

/** A limit and its present usage. */
export interface Usage {
  /** The name of the limit, in kebab case. It must never change, because operators' alerts use
   * it. */
  readonly name: string;
  readonly unit: 'bytes' | 'items';
  readonly used: number;
  readonly limit: number;
  /** How often something was rejected, dropped or closed because the limit was reached, since the
   * server started. Null: this server does not count overflows of this limit. */
  readonly overflows: number | null;
}

/** A part of a server that has limits. */
export interface UsageSource {
  usages(): readonly Usage[];
}
