/**
 * The file system of the leader hangs, or turns read-only. The two other servers take writes again
 * within ten seconds, although no standby can replace it.
 */

// Left to the soak, because process/disks/failing-disks injects errors, and the simulator
// has disks that hang.
// runs alone: it measures times
// time limit: 300 s

import * as fs from 'node:fs';
import * as path from 'node:path';
import * as assert from 'uvu/assert';
import { testWith, tool } from '../requirements.ts';
import { useShortTimeouts } from '../support/server/election-timeouts.ts';
import { Disk } from './disks.ts';
import { inLab, type Lab } from './lab.ts';
import { assertRecords } from './lab-records.ts';
import { diskRequirements } from './lab-requirements.ts';
import { runTool } from './system-tool.ts';

useShortTimeouts();

const test = testWith(...diskRequirements, tool('fsfreeze', 'lab'), tool('findmnt', 'lab'));

/** Creates a cluster of three. The first server leads, and has a disk of its own. */
async function leaderWithDisk(lab: Lab): Promise<Disk> {
  const first = lab.server(1);
  const disk = await Disk.make(first.data);
  await lab.grow(3, ['--stabilisation', '300']);
  await lab.untilVoters(3);
  await lab.append('before');
  assert.is((await lab.leader()).name, first.name);
  return disk;
}

test(
  "writes go on within ten seconds if the leader's disk hangs, and it catches up afterwards",
  inLab(3, async (lab) => {
    const disk = await leaderWithDisk(lab);
    const hung = lab.server(1);
    await disk.freeze();
    await lab.append('during', { millis: 10_000 });
    await lab.leader(lab.without(hung));
    const later = Array.from({ length: 20 }, (_, at) => `later ${at}`);
    for (const data of later) await lab.append(data);
    await disk.thaw();
    await lab.untilVoters(3);
    await assertRecords(lab, ['before', 'during', ...later]);
  }),
);

test(
  "writes go on within ten seconds if the leader's disk turns read-only, and a restart says why",
  inLab(3, async (lab) => {
    await leaderWithDisk(lab);
    const broken = lab.server(1);
    await runTool('mount', ['-o', 'remount,errors=remount-ro', broken.data]);
    const device = path.basename((await runTool('findmnt', ['-no', 'SOURCE', broken.data])).trim());
    fs.writeFileSync(`/sys/fs/ext4/${device}/trigger_fs_error`, 'test');
    assert.throws(() => fs.writeFileSync(`${broken.data}/probe`, ''), /EROFS/);
    await lab.append('during', { millis: 10_000 });
    assert.is(await broken.exit(), 1);
    await assertRecords(lab, ['before', 'during']);
    const again = await lab.quorate(['start', '--no-mdns', '--data', broken.data], broken.host);
    assert.is(again.code, 1);
    assert.match(again.err, /EROFS.*read-only/, again.err);
  }),
);

test.run();
