/**
 * Checks leases against true time. No lease ends early, regardless of changes of leader and of
 * clocks, and counting only the time in which the cluster could commit. No client considers a lease
 * valid after its end. After the end of all faults, leases that are not renewed end soon after they
 * expire. That they end with the same entry on all members is checked by comparing replies.
 */

import type { LeaseId } from '../../../src/service/model/lease-id.ts';
import type { Command } from '../../../src/service/state/commands/commands.ts';
import type { Marks } from '../marks.ts';
import type { LeaseModel } from '../models/lease-model.ts';
import type { AppendTime } from './append-times.ts';
import type { Outages } from './outages.ts';
import { demand } from './violation.ts';

/** Maximum delay of the end of an expired lease, beside two election timeouts, milliseconds. */
const lateMillisAllowed = 1000;

/** Two clocks ran at the same rate if they differ by at most this, milliseconds. */
const sameMillis = 1;

/** Dependencies of the checker. */
export interface LeaseCheckerDeps {
  readonly model: LeaseModel;
  readonly outages: Outages;
  readonly marks: Marks;
  readonly nowMillis: () => number;
  /** How long any client still considers a lease valid, milliseconds; 0: none does. */
  readonly believedMillis: (lease: LeaseId) => number;
}

/** Checks leases against true time. */
export class LeaseChecker {
  readonly #deps: LeaseCheckerDeps;
  /** For each lease, the moment of the entry that last granted or renewed it. */
  readonly #renewed = new Map<LeaseId, AppendTime>();
  #electedAt = 0;
  /** Maximum delay of the end of a lease, without outages, milliseconds. */
  lateMillisMax = 0;

  constructor(deps: LeaseCheckerDeps) {
    this.#deps = deps;
  }

  elected(): void {
    this.#electedAt = this.#deps.nowMillis();
  }

  /** Called after the model executed a committed command. */
  applied(moment: AppendTime, command: Command): void {
    const { model, marks } = this.#deps;
    for (const lease of model.alive) this.#renewed.set(lease, moment);
    if (command.op === 'renewLeases') marks.hit('lease renewed');
    if (command.op !== 'expireLeases') return;
    for (const { lease, ttlMillis } of model.ended) this.#ended(lease, ttlMillis, moment);
  }

  /** @param sinceMillis time since which there were no faults. */
  notLate(sinceMillis: number, electionMillis: number): void {
    const now = this.#deps.nowMillis();
    for (const [lease, { ttlMillis }] of this.#deps.model.leases) {
      const renewedAt = this.#renewed.get(lease)?.nowMillis ?? 0;
      const from = Math.max(sinceMillis, renewedAt, this.#electedAt);
      const lateMillis = now - from - ttlMillis;
      demand(
        lateMillis <= 2 * electionMillis + lateMillisAllowed,
        () => `lease ${lease} should have ended ${Math.round(lateMillis)} ms ago`,
      );
    }
  }

  #ended(lease: LeaseId, ttlMillis: number, end: AppendTime): void {
    const { marks, outages, believedMillis } = this.#deps;
    const since = this.#renewed.get(lease);
    if (since === undefined) return;
    this.#renewed.delete(lease);
    const livedMillis = end.fastMillis - since.fastMillis;
    const outageMillis = outages.millisBetween(since.fastMillis, end.fastMillis);
    demand(livedMillis - outageMillis >= ttlMillis, () => {
      const after = `${Math.round(livedMillis)} ms, ${Math.round(outageMillis)} of them in outages`;
      return `lease ${lease} of ${ttlMillis} ms ended after ${after}`;
    });
    if (outageMillis > 0) marks.hit('lease lived through an outage');
    marks.hit('lease expired');
    const lateMillis = end.nowMillis - since.nowMillis - outageMillis - ttlMillis;
    this.lateMillisMax = Math.max(this.lateMillisMax, lateMillis);
    if (end.term - since.term >= 3) marks.hit('lease lived through three elections');
    // If a server's clock runs twice as fast as the client's, this is not guaranteed.
    if (livedMillis - (end.nowMillis - since.nowMillis) > sameMillis) return;
    const believed = believedMillis(lease);
    demand(believed === 0, () => `lease ${lease} ended, and is believed in for ${believed} ms yet`);
  }
}
