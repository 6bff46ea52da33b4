/**
 * Loaded into a process by `--import`: profiles its CPU from the first line to its end, and writes
 * that to the directory in PROFILE_FOLDER. Node's own `--cpu-prof` cannot be set from outside.
 */

import { writeFileSync } from 'node:fs';
import { Session } from 'node:inspector';

const session = new Session();
session.connect();
session.post('Profiler.enable');
session.post('Profiler.setSamplingInterval', { interval: 250 });
session.post('Profiler.start');
process.on('exit', () => {
  session.post('Profiler.stop', (_, { profile }) => {
    const file = `${process.env.PROFILE_FOLDER}/${process.pid}.cpuprofile`;
    writeFileSync(file, JSON.stringify(profile));
  });
});
