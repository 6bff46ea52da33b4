/**
 * A script about the time between an append and its acknowledgement. One or two servers end right
 * after the core has output entries, when these are sent, when they are almost on disk, when they
 * are on disk but not acknowledged, or right after the acknowledgement was sent.
 */

import type { SimHost } from '../env/sim-host.ts';
import type { FaultControls, Part } from './fault-controls.ts';

const appendMillisMax = 4000;

/** Crashes servers during an append. */
export function* crashAtAppend(controls: FaultControls): Part<void> {
  const { rng } = controls;
  const isLeader = rng.below(2) === 0;
  const victim = yield* controls.appends(appendMillisMax, (_one, _entries, leads) => {
    return leads === isLeader;
  });
  const host = controls.hostOf(victim ?? undefined);
  if (victim === null || host === null) return;
  const moment = rng.below(5);
  if (moment === 1) yield* controls.pause(rng.below(100) / 1000);
  if (moment === 2) yield* controls.pause(rng.below(2000) / 1000);
  if (moment > 2) yield* controls.writes(500, (one) => one === victim);
  if (moment === 4) yield* controls.pause(rng.below(100) / 1000);
  const power = rng.below(2) === 0;
  const fallen = [host];
  // With a second server down, the rest may just lack a majority.
  const other = controls.shuffled(controls.others([host]).filter(({ isUp }) => isUp))[0];
  if (other !== undefined && rng.below(3) === 0) fallen.push(other);
  for (const each of fallen) endAtAppend(controls, each, power);
  if (rng.below(2) === 0) yield* controls.pause(rng.below(2 * controls.electionMillis));
  for (const each of fallen) if (!each.isRemoved && !each.isDamaged) each.start();
}

function endAtAppend(controls: FaultControls, host: SimHost, power: boolean): void {
  const leads = host.isUp && host.tracked?.leads === true;
  if (leads && (host.tracked?.pending.length ?? 0) > 0) {
    controls.mark('leader crashed with an append under way');
  }
  controls.takeDown(host, power);
}
