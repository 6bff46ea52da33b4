#!/usr/bin/env node
/**
 * The command. It only checks that what it needs is there, in words that an old Node understands,
 * and hands over to the built program: all of it in few files, or each module in its own for anyone
 * who asks what they do: profilers (QUORATE_MODULES) and V8's coverage.
 */

import { existsSync, readFileSync } from 'node:fs';
import { isatty } from 'node:tty';

// The same as in package.json, which the single executable does not have.
const nodeMin = 26;
const { node } = process.versions;
const wantsModules = process.env.QUORATE_MODULES || process.env.NODE_V8_COVERAGE;
const modules = new URL('../dist/cli/main.js', import.meta.url);
// The published package does not have them.
const main = wantsModules && existsSync(modules) ? modules : '../dist/program/main.js';

if (Number.parseInt(node, 10) < nodeMin) {
  console.error(`Quorate needs Node.js ${nodeMin} or newer, but this is ${node}`);
  process.exitCode = 1;
} else {
  // Scripts that rotate logs send these signals, and systemd sends them to all processes of a unit.
  // At SIGUSR1 Node would open its debugger, which obeys any account, and at SIGUSR2 it would end.
  for (const signal of ['SIGUSR1', 'SIGUSR2']) process.on(signal, () => {});
  // Node undoes what nohup has done to SIGHUP, but nohup also leaves a command without a terminal.
  if (![0, 1, 2].some((descriptor) => isatty(descriptor))) process.on('SIGHUP', () => {});
  if (process.argv[2] === 'start') listenEarly();
  import(main).then(
    (cli) => cli.main(process.argv.slice(2)),
    (error) => {
      // Named by this file, the missing one is the build; by another, it is a dependency.
      const isMissing = error.code === 'ERR_MODULE_NOT_FOUND';
      const isUnbuilt = isMissing && /imported from .*quorate\.js$/m.test(error.message);
      const advice = isUnbuilt
        ? 'it is not built yet; run make build'
        : isMissing
          ? 'its dependencies are not installed; run make build'
          : error.message;
      console.error(`quorate: ${advice}`);
      process.exitCode = 1;
    },
  );
}

/**
 * A server must hear signals before its program is loaded. The first process of a container gets no
 * signal that it does not listen to.
 */
function listenEarly() {
  if (process.pid !== 1) return;
  if (hasMissedOne()) process.exit(0);
  for (const signal of ['SIGINT', 'SIGTERM']) {
    process.on(signal, () => {
      // Else the server has a listener of its own by now.
      if (process.listenerCount(signal) === 1) process.exit(0);
    });
  }
}

/**
 * Whether a signal to stop came while Node itself began. Node listens to SIGINT (2) and to SIGTERM
 * (15) until it has heard one, and then ends itself, which the first process of a container cannot.
 */
function hasMissedOne() {
  try {
    const status = readFileSync('/proc/self/status', 'latin1');
    const caught = Number.parseInt(/^SigCgt:\s*(\w+)/m.exec(status)[1].slice(-4), 16);
    return (caught & 0x0002) > 0 !== (caught & 0x4000) > 0;
  } catch {
    return false;
  }
}
