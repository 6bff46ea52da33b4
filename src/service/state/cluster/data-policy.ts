/**
 * The operator's policy, with the settings that this machine interprets itself: those for the
 * history of keys and for container znodes.
 */

import { containerSetting, keyHistorySetting } from '../../../core/base/limits.ts';
import type { PolicyState } from '../../../core/machine/core-rows.ts';
import { PolicySettings } from '../../../core/machine/policy-settings.ts';

export class DataPolicy extends PolicySettings {
  #historyMib = keyHistorySetting.initial;
  #containerMillis = containerSetting.initial;

  /** The most space that the history of keys may take before it is compacted, in MiB. */
  get historyMib(): number {
    return this.#historyMib;
  }

  /** How long a container znode stays after it has lost its last child. */
  get containerMillis(): number {
    return this.#containerMillis;
  }

  protected override setState(state: PolicyState): void {
    const numberOf = ({ name, initial, least, most }: typeof keyHistorySetting): number => {
      const text = state.words.find((setting) => setting.name === name)?.value ?? '';
      const number = /^\d{1,12}$/.test(text) ? Number(text) : 0;
      return number >= least && number <= most ? number : initial;
    };
    this.#historyMib = numberOf(keyHistorySetting);
    this.#containerMillis = numberOf(containerSetting);
    super.setState(state);
  }
}
