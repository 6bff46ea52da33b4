/**
 * Kills: every two seconds a random one of five servers is ended by kill -9 and restarted at once,
 * often before the previous one is back or all have caught up. Two may be down at the same time.
 */

import type { Lab } from './lab.ts';
import { Trial, type TrialOptions, type TrialReport } from './trial.ts';

const periodMillis = 2000;

/** @throws Error when a safety guarantee is broken, or the cluster does not recover. */
export function runKills(
  lab: Lab,
  options: TrialOptions,
  say: (line: string) => void,
): Promise<TrialReport> {
  const trial = new Trial(lab, options, say);
  return trial.run((endsAt) =>
    trial.every(periodMillis, endsAt, async () => {
      const victim = await trial.victim();
      trial.note(`kill: ${victim.name}`);
      await victim.kill();
      trial.launch(victim);
    }),
  );
}
