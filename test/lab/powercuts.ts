/**
 * Power cuts: each of five servers has its own disk. Every three seconds a random one loses power,
 * and every twenty seconds all of them at once. They are restarted immediately, without their
 * unsynced data. The control uses servers that never sync: the check must detect the resulting
 * loss.
 */

import { fileURLToPath } from 'node:url';
import { nowMicros } from './agent-calls.ts';
import { Disk } from './disks.ts';
import type { Lab } from './lab.ts';
import type { LabServer } from './lab-server.ts';
import { assertAllRun, Trial, type TrialOptions, type TrialReport } from './trial.ts';

const periodMillis = 3000;

/** Options of power cuts. */
export interface PowerCutOptions extends TrialOptions {
  /** Whether servers sync after their first cut. */
  readonly syncs: boolean;
  /** Time between two cuts of all servers. */
  readonly allEveryMillis: number;
}

/** The defaults, without duration and seed. */
export const powerCutDefaults = Object.freeze({ syncs: true, allEveryMillis: 20_000 });

const noSyncs = fileURLToPath(new URL('./no-syncs.mjs', import.meta.url));

/** @throws Error when a safety guarantee is broken, or the cluster does not recover. */
export async function runPowerCuts(
  lab: Lab,
  options: PowerCutOptions,
  say: (line: string) => void,
): Promise<TrialReport> {
  const disks = new Map<LabServer, Disk>();
  for (const server of lab.servers) disks.set(server, await Disk.make(server.data));
  const trial = new Trial(lab, options, say);
  const nodeFlags = options.syncs ? [] : ['--import', noSyncs];

  const cut = async (victims: readonly LabServer[]): Promise<void> => {
    // The processes are paused first. A sync during the shutdown of the file system may report
    // success, which in a real power cut no process would receive.
    await Promise.all(victims.map((server) => server.pause()));
    await Promise.all(victims.map((server) => disks.get(server)?.cut()));
    await Promise.all(victims.map((server) => server.kill()));
    await Promise.all(victims.map((server) => disks.get(server)?.restore()));
    for (const server of victims) trial.launch(server, { nodeFlags });
  };

  return trial.run(async (endsAt) => {
    let allAt = nowMicros() + options.allEveryMillis * 1000;
    let cuts = 0;
    const strike = async (): Promise<void> => {
      const isAll = nowMicros() >= allAt;
      if (isAll) {
        allAt = nowMicros() + options.allEveryMillis * 1000;
        // Without acknowledged appends since the last cut, nothing could be lost. A rising commit
        // index does not prove any: a new leader commits old entries before the clients are back.
        await lab.agent().call('untilAcknowledged', null);
        assertAllRun(lab.servers);
      }
      const victims = isAll ? lab.servers : [await trial.victim()];
      trial.note(`power cut: ${isAll ? 'all' : victims[0]?.name}`);
      await cut(victims);
      cuts += 1;
    };
    await trial.every(periodMillis, endsAt, strike);
    // The control loses data only at its second cut, and a slow first one may take all the time.
    if (!options.syncs && cuts === 1) await strike();
  });
}
