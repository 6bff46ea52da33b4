/**
 * What a mutant is: one rule of the product broken on purpose, as a change of text in one source
 * file, and the test that must fail with it.
 */

/** A mutant and its killer. */
export interface Mutant {
  /** In kebab-case: `MUTANT=name` chooses it. */
  readonly name: string;
  /** Rows of test/mutants/traps.md that it belongs to, if any. */
  readonly traps?: readonly number[];
  /** From the root of the repository. */
  readonly file: string;
  /** Is in the file exactly once. */
  readonly from: string;
  readonly to: string;
  /** The test that must fail: its file under test/, and a part of its name. */
  readonly killer: { readonly file: string; readonly test: string };
  /** The world at which the killer begins, if the first that finds the mutant comes too late for
   * the time limit. The killer gets it as `SEED`. */
  readonly seed?: number;
  /** The harm that the change would do, in one line. */
  readonly why: string;
}
