/**
 * A storm: five servers on six machines, and every ten seconds a fault of another kind, in random
 * order. The next fault waits until the cluster can lose one more server. Load and checks are those
 * of every trial.
 */

import type { ClusterStatus } from '../../src/service/proto/client/client-messages.ts';
import { nowMicros } from './agent-calls.ts';
import type { Lab } from './lab.ts';
import {
  begin,
  type Fault,
  type FaultKind,
  faultKinds,
  type Scene,
  victimsOf,
} from './storm-faults.ts';
import { pauseUntil, Trial, type TrialOptions, type TrialReport } from './trial.ts';

/** Options of a storm. */
export interface StormOptions extends TrialOptions {
  /** Time from the beginning of one fault to that of the next. */
  readonly periodMillis: number;
  /** The kinds of faults. */
  readonly kinds: readonly FaultKind[];
}

/** The default storm, without its duration and seed. */
export const stormDefaults: Omit<StormOptions, 'seconds' | 'seed'> = Object.freeze({
  clients: 3,
  everyMillis: 10,
  periodMillis: 10_000,
  kinds: faultKinds,
});

/** One storm, in a lab of six servers. */
export class Storm {
  readonly #options: StormOptions;
  readonly #trial: Trial;
  #bag: FaultKind[] = [];

  /** @param say called with each line of the report as soon as it exists. */
  constructor(lab: Lab, options: StormOptions, say: (line: string) => void) {
    this.#options = options;
    this.#trial = new Trial(lab, options, say);
  }

  /** @throws Error when a safety guarantee is broken, or the cluster does not recover. */
  run(): Promise<TrialReport> {
    return this.#trial.run((endsAt) =>
      this.#trial.every(this.#options.periodMillis, endsAt, async (giveUpAt) => {
        const fault = await this.#strike(giveUpAt);
        if (fault === null) return;
        await pauseUntil(nowMicros() + fault.millis * 1000);
        await fault.end();
      }),
    );
  }

  /** Begins a fault when the cluster can tolerate one. Null: it could not in time. */
  async #strike(giveUpAt: number): Promise<Fault | null> {
    const kind = this.#draw();
    let why = 'no leader';
    while (nowMicros() < giveUpAt) {
      const scene = await this.#look();
      if (scene !== null && scene.status.faultTolerance >= Math.max(1, victimsOf(kind, scene))) {
        const at = nowMicros();
        const fault = await begin(kind, scene);
        this.#trial.note(`${kind}: ${fault.what}`, at);
        return fault;
      }
      if (scene !== null) why = `one more may not fail: ${membersOf(scene.status)}`;
      await pauseUntil(nowMicros() + 200_000);
    }
    this.#trial.note(`no ${kind}: ${why}`);
    this.#bag.push(kind);
    return null;
  }

  /** Draws a kind at random. Each kind occurs once before any is repeated. */
  #draw(): FaultKind {
    if (this.#bag.length === 0) this.#bag = [...this.#options.kinds];
    return this.#bag.splice(this.#trial.rng.below(this.#bag.length), 1)[0] as FaultKind;
  }

  async #look(): Promise<Scene | null> {
    const { lab, rng } = this.#trial;
    const isSettled = ({ self, joint }: ClusterStatus): boolean => self.role === 'leader' && !joint;
    const status = await lab.until('a leader', isSettled, { millis: 2000 }).catch(() => null);
    if (status === null) return null;
    const leader = lab.byName(status.self.name);
    return { lab, rng, status, leader, present: lab.running };
  }
}

function membersOf({ members }: ClusterStatus): string {
  return members.map(({ name, role, health }) => `${name} ${role} ${health}`).join(', ');
}
