/**
 * The operator's policy in the log: named settings, such as `voters` = `5`. cluster/membership
 * interprets most of them. A setting that this version does not know is kept for servers that do.
 * The machine checks only the syntax and the total size, with the same result on every replica.
 */

import type { CoreCommand, CoreReply, PolicySetting } from './core-commands.ts';
import type { PolicyRow, PolicyState } from './core-rows.ts';
import type { EntryMeta } from './entry-meta.ts';
import { rejected } from './rejected.ts';
import { StateRowError } from './row-chunks.ts';

/** Most settings of a policy, whether set together or one by one. */
export const policySettingsMax = 64;

/** Longest name and longest value of a setting, ASCII characters. */
const nameCharsMax = 64;
const valueCharsMax = 128;

const namePattern = /^[a-z][a-z0-9-]*$/;
const valuePattern = /^[!-~]*$/;

/** The part of the state machine that stores the operator's cluster-wide settings. */
export class PolicySettings {
  #state: PolicyState = { index: 0, words: [] };

  /** The operator's settings, with the index of their last change; a new object after every
   * change. */
  get state(): PolicyState {
    return this.#state;
  }

  apply(meta: EntryMeta, { words: settings, expectedIndex }: CoreCommand<'setPolicy'>): CoreReply {
    const { index, term } = meta;
    const actual = this.#state.index;
    if (expectedIndex !== null && expectedIndex !== actual) {
      const message =
        `the policy has changed meanwhile: it is that of log entry ${actual}, not ` +
        `${expectedIndex}`;
      return rejected(meta, 'CONFLICT', message);
    }
    const error = this.#set(index, settings);
    return error === null
      ? { kind: 'policySet', index, term }
      : rejected(meta, 'BAD_REQUEST', error);
  }

  /** Changes settings; an empty value removes a setting. @returns an error message; null:
   * success */
  #set(index: number, settings: readonly PolicySetting[]): string | null {
    const error = validatePolicySettings(settings);
    if (error !== null) return error;
    const merged = new Map(this.#state.words.map(({ name, value }) => [name, value]));
    for (const { name, value } of settings) {
      if (value === '') merged.delete(name);
      else merged.set(name, value);
    }
    if (merged.size > policySettingsMax)
      return `a policy has at most ${policySettingsMax} settings`;
    const sorted = [...merged].sort(([one], [other]) => (one < other ? -1 : 1));
    this.setState({ index, words: sorted.map(([name, value]) => ({ name, value })) });
    return null;
  }

  /** Replaces the settings. A machine that interprets some of them itself extends this. */
  protected setState(state: PolicyState): void {
    this.#state = state;
  }

  freeze(): { readonly rows: Iterable<PolicyRow> } {
    return { rows: [{ kind: 'policy', ...this.#state }] };
  }

  restore({ index, words: settings }: PolicyRow): void {
    const error = settings.length === 0 ? null : validatePolicySettings(settings);
    if (error !== null) throw new StateRowError(error);
    this.setState({ index, words: settings });
  }
}

/** Returns in one line what is wrong with the syntax of the settings, or null. */
export function validatePolicySettings(settings: readonly PolicySetting[]): string | null {
  if (settings.length === 0) return 'give at least one setting, such as voters=5';
  if (settings.length > policySettingsMax)
    return `a policy has at most ${policySettingsMax} settings`;
  const names = new Set<string>();
  for (const { name, value } of settings) {
    if (name.length > nameCharsMax || !namePattern.test(name)) {
      return `the name of a policy setting has 1 to ${nameCharsMax} of a-z, 0-9 and "-"`;
    }
    if (value.length > valueCharsMax || !valuePattern.test(value)) {
      return `the value of "${name}" has at most ${valueCharsMax} visible ASCII characters`;
    }
    if (names.has(name)) return `"${name}" is set twice`;
    names.add(name);
  }
  return null;
}
