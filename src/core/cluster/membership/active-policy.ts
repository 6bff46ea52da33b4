/**
 * The active membership policy: this server's settings, overridden by the settings that the
 * operator put into the log. New settings are checked before they are proposed, together with the
 * existing settings; the state machine checks only their form. Settings in the log that this
 * version does not understand are ignored but kept, so that servers of several versions can work
 * together.
 */

import type { PolicySetting } from '../../machine/core-commands.ts';
import type { PolicyState } from '../../machine/core-rows.ts';
import { validatePolicySettings } from '../../machine/policy-settings.ts';
import type { OperatorResponse } from '../../wire/operator-methods.ts';
import type { MemberStatus, PolicyRow } from '../../wire/status/status.ts';
import {
  checkPolicy,
  defaultPolicy,
  formatPolicy,
  type MembershipPolicy,
  mergePolicy,
  type PolicyEntry,
  parsePolicy,
  readPolicy,
} from './planner/policy.ts';

/** The value that removes a setting from the log. */
const resetValue = 'default';

/** The policy settings that may be proposed, or one line that says why they are invalid. */
export type ValidatedPolicy =
  | { readonly ok: true; readonly settings: readonly PolicySetting[] }
  | { readonly ok: false; readonly error: string };

/** The membership policy that a server follows, given the settings in its state machine. */
export class ActivePolicy {
  readonly #base: MembershipPolicy;
  readonly #state: () => PolicyState;
  #read: PolicyState | null = null;
  #policy: MembershipPolicy;

  /**
   * @param base this server's settings.
   * @param state the policy in the applied log; a new object after each change.
   */
  constructor(base: MembershipPolicy, state: () => PolicyState) {
    this.#base = base;
    this.#state = state;
    this.#policy = base;
  }

  /** The policy to act on: this server's settings, overridden by the settings in the log. */
  get policy(): MembershipPolicy {
    const state = this.#state();
    if (state !== this.#read) {
      this.#read = state;
      this.#policy = this.#merged(textsOf(state.words));
    }
    return this.#policy;
  }

  /** Lists all active policy settings for operators, followed by the settings in the log that this
   * server ignores. */
  report(): OperatorResponse<'getPolicy'> {
    const state = this.#state();
    const set = new Set(formatPolicy(readPolicy(textsOf(state.words))));
    const rows = formatPolicy(this.policy).map((text): PolicyRow => {
      return { ...settingOf(text), from: set.has(text) ? 'log' : 'default' };
    });
    const followed = new Set(rows.flatMap(({ name, from }) => (from === 'log' ? [name] : [])));
    const ignored = state.words
      .filter(({ name }) => !followed.has(name))
      .map((setting): PolicyRow => ({ ...setting, from: 'ignored' }));
    return { index: state.index, settings: [...rows, ...ignored] };
  }

  /** Parses the operator's text, and checks the policy that would result. */
  validate(text: string, members: readonly Named[]): ValidatedPolicy {
    // A space after a comma belongs to a list, as in `leader-servers=a, b`.
    const settings = text.replace(/,\s+/g, ',').split(/\s+/).filter(Boolean).map(settingOf);
    const form = validatePolicySettings(settings);
    if (form !== null) return { ok: false, error: form };
    const kept = settings.filter(({ value }) => value !== resetValue);
    const parsed = parsePolicy(textsOf(kept));
    if (!parsed.ok) return { ok: false, error: parsed.errors.join('; ') };
    const names = new Set(settings.map(({ name }) => name));
    const present = this.#state().words;
    const known = [...formatPolicy(defaultPolicy).map(settingOf), ...present].map(
      ({ name }) => name,
    );
    const unknown = [...names].find((name) => !known.includes(name));
    if (unknown !== undefined) {
      const message = `there is no policy setting "${unknown}"; there are ${known.join(', ')}`;
      return { ok: false, error: message };
    }
    const before = present.filter(({ name }) => !names.has(name));
    const policy = mergePolicy(this.#base, readPolicy(textsOf([...before, ...kept])));
    const errors = [...checkPolicy(policy), ...unknownNames(parsed.entry, members)];
    if (errors.length > 0) return { ok: false, error: errors.join('; ') };
    // The log gets each value in its canonical form, because the state machine reads `history-mib`
    // only as a plain number.
    const written = formatPolicy(parsed.entry).map(settingOf);
    const reported = settings.map(({ name }) => ({
      name,
      value: written.find((setting) => setting.name === name)?.value ?? '',
    }));
    return { ok: true, settings: reported };
  }

  /**
   * Applies the settings from the log to this server's defaults. The server that validated the
   * settings may have other defaults, so if the result is invalid, the settings are applied to the
   * built-in defaults. If that is invalid too, they are ignored.
   */
  #merged(texts: readonly string[]): MembershipPolicy {
    const entry = readPolicy(texts);
    for (const base of [this.#base, defaultPolicy]) {
      const policy = mergePolicy(base, entry);
      if (checkPolicy(policy).length === 0) return policy;
    }
    return this.#base;
  }
}

type Named = Pick<MemberStatus, 'name' | 'zone'>;

/** An error for each new preferred server or zone that the cluster does not have. */
function unknownNames(entry: PolicyEntry, members: readonly Named[]): readonly string[] {
  const check = (what: string, wanted: readonly string[] = [], known: readonly string[] = []) => {
    const others =
      known.length === 0 ? 'start servers with --zone' : `there are ${known.join(', ')}`;
    const unknown = wanted.filter((name) => !known.includes(name));
    return unknown.map((name) => `there is no ${what} "${name}"; ${others}`);
  };
  const zones = new Set(members.flatMap(({ zone }) => zone ?? []));
  const names = members.map(({ name }) => name);
  return [
    ...check('member', entry.leaderServers, names),
    ...check('zone', entry.leaderZones, [...zones].sort()),
  ];
}

function textsOf(settings: readonly PolicySetting[]): readonly string[] {
  return settings.map(({ name, value }) => `${name}=${value}`);
}

function settingOf(text: string): PolicySetting {
  const at = text.indexOf('=');
  if (at < 0) return { name: text, value: '' };
  return { name: text.slice(0, at), value: text.slice(at + 1) };
}
