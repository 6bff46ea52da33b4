/**
 * A script about damage near the end of a log, with whole batches after it. A bit is flipped there,
 * and the server is killed and restarted at once. It must distinguish the damage from a torn tail.
 */

import { manifestName } from '../../../src/core/storage/segments/manifest.ts';
import { temporarySuffix } from '../../../src/core/storage/segments/segment-files.ts';
import { segmentIdOf } from '../../../src/core/storage/segments/segment-header.ts';
import type { DiskContents } from '../env/disk-contents.ts';
import type { FaultControls, Part } from './fault-controls.ts';

/** Maximum distance of the flipped bit from the end of what is certainly on disk, bytes. */
const reachBytes = 3000;

/** Number of attempts to find a non-zero byte. A flipped bit in padding is harmless. */
const triesMax = 20;

/** Flips a bit near the end of a log and restarts the server. */
export function* rotAndCrash(controls: FaultControls): Part<void> {
  const { rng, nemesis } = controls;
  const victim = yield* controls.writes(
    2000,
    ({ id }) => !nemesis.lost.has(id) && nemesis.mayLose(id),
  );
  const host = controls.hostOf(victim ?? undefined);
  if (victim === null || host === null) return;
  // Not the copies of records, whose names sort after those of the log.
  const segments = host.contents.list('/data/log').filter((name) => /^0\d+\.wal$/.test(name));
  // The last segment with content. An empty, prepared one may follow.
  const name = segments
    .reverse()
    .find((each) => (host.contents.get(`/data/log/${each}`)?.provenEnd ?? 0) > 0);
  // After a restart that may be an archived one. A start does not read it.
  if (name === undefined || isArchived(name, host.contents)) return;
  const content = host.contents.get(`/data/log/${name}`);
  if (content === undefined) return;
  for (let tries = triesMax; tries > 0; tries--) {
    const position = content.provenEnd - 1 - rng.below(Math.min(reachBytes, content.provenEnd));
    if (content.bytes[position] === 0) continue;
    nemesis.lost.add(victim.id);
    host.diskFaults.add('rots');
    controls.note(`a bit of ${name} of ${host.name} turns at ${position}`);
    content.flip(position, rng.below(8));
    controls.mark('damage before whole batches');
    host.kill(rng.below(2) === 0);
    host.start();
    return;
  }
}

/** Whether the manifest, or the one that is being written, begins the log after this segment. */
function isArchived(segment: string, contents: DiskContents): boolean {
  return [manifestName, manifestName + temporarySuffix].some((name) => {
    const text = new TextDecoder().decode(contents.get(`/data/log/${name}`)?.bytes);
    const firstSegment = Number(/"firstSegment":(\d+)/.exec(text)?.[1] ?? 1);
    return (segmentIdOf(segment) as number) < firstSegment;
  });
}
