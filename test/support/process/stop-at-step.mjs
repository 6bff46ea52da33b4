/**
 * Loaded into a server before its program. It pauses the process at one step of its work on the
 * disk, so that a test can cut the power there: after a rename to a path that matches STOP_AFTER,
 * and then after STOP_SYNCS syncs.
 */

import fs from 'node:fs';
import { syncBuiltinESMExports } from 'node:module';

const { rename, renameSync, fsync, fsyncSync } = fs;
const target = new RegExp(process.env.STOP_AFTER);
let syncsLeft = Number.POSITIVE_INFINITY;

function stopIfDue() {
  if (syncsLeft !== 0) return;
  fs.writeSync(2, `${JSON.stringify({ msg: 'paused at the step' })}\n`);
  process.kill(process.pid, 'SIGSTOP');
}

function renamed(to) {
  if (!target.test(to)) return;
  syncsLeft = Number(process.env.STOP_SYNCS);
  stopIfDue();
}

function synced() {
  syncsLeft -= 1;
  stopIfDue();
}

const before = (step, done) => (error) => {
  step();
  done(error);
};

fs.rename = (from, to, done) =>
  rename(
    from,
    to,
    before(() => renamed(to), done),
  );
fs.fsync = (descriptor, done) => fsync(descriptor, before(synced, done));
fs.renameSync = (from, to) => {
  renameSync(from, to);
  renamed(to);
};
fs.fsyncSync = (descriptor) => {
  fsyncSync(descriptor);
  synced();
};
syncBuiltinESMExports();
