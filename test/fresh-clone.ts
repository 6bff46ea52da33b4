/**
 * Runs the README's two commands as a newcomer does: each in a fresh clone of the last commit, as a
 * user who is not root, with an empty home. The PATH has only Node.js, npm, make, git and basic
 * utilities, so tests find no other program. The CI runs this.
 *
 * Usage: node --import tsx test/fresh-clone.ts cluster|test
 *   cluster  `make cluster` starts, takes a write, and ends on Ctrl-C
 *   test     `make test` passes. ONLY and JOBS are passed on
 */

import { execFileSync, spawn, spawnSync } from 'node:child_process';
import { once } from 'node:events';
import * as fs from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import * as assert from 'uvu/assert';
import { within } from './process/servers.js';
import { findPrograms, root } from './requirements.js';

/** Besides make and git, all are part of POSIX. */
const programs = (
  'make git sh awk basename cat chmod cp cut date dirname env false find grep head id kill ln ls ' +
  'mkdir mkfifo mv printf rm rmdir sed sleep sort tail tee test touch tr true uname wc xargs'
).split(' ');

/** Includes `npm ci` and the build, on a slow network. */
const startTimeoutMillis = 300_000;

const nobody = 65_534;
const user = root.isMet() ? { uid: nobody, gid: nobody } : {};

const directory = fs.mkdtempSync(join(tmpdir(), 'quorate-fresh-'));
const [bin, clone, temporary] = ['bin', 'quorate', 'tmp'].map((name) => join(directory, name)) as [
  string,
  string,
  string,
];

/** The file or directory itself, or a copy if the user cannot reach it, as in root's home. */
function reachable(path: string, name: string): string {
  if (spawnSync('sh', ['-c', 'test -r "$0"', path], user).status === 0) return path;
  fs.cpSync(path, join(directory, name), { recursive: true, dereference: true });
  return join(directory, name);
}

function linkPrograms(): void {
  fs.mkdirSync(bin);
  // The npm on the PATH may be the shim of a version manager.
  const npmPaths = [join(dirname(process.execPath), 'npm'), ...findPrograms('npm')];
  const npmCli = fs.realpathSync(npmPaths.find((path) => fs.existsSync(path)) ?? 'npm');
  const npm = reachable(dirname(dirname(npmCli)), 'npm');
  fs.symlinkSync(reachable(process.execPath, 'node'), join(bin, 'node'));
  for (const name of ['npm', 'npx'])
    fs.symlinkSync(join(npm, `bin/${name}-cli.js`), join(bin, name));
  for (const name of programs) {
    // Some systems have a few of them only inside the shell.
    for (const path of findPrograms(name).slice(0, 1)) fs.symlinkSync(path, join(bin, name));
  }
}

/** What npm needs to reach the same registry as ours. */
function registryEnvironment(): NodeJS.ProcessEnv {
  const proxies = Object.entries(process.env).filter(([name]) => /^\w+_proxy$/i.test(name));
  const env = Object.fromEntries(proxies);
  for (const name of ['registry', 'proxy', 'https-proxy', 'noproxy', 'cafile']) {
    const value = execFileSync('npm', ['config', 'get', name], { encoding: 'utf8' }).trim();
    if (value === '' || value === 'null') continue;
    env[`npm_config_${name}`] = name === 'cafile' ? reachable(value, 'cafile') : value;
  }
  const certificates = process.env['NODE_EXTRA_CA_CERTS'];
  if (certificates) env['NODE_EXTRA_CA_CERTS'] = reachable(certificates, 'certificates');
  return env;
}

/** @returns the options of `spawn` for a command that the user types in the clone */
function prepare() {
  linkPrograms();
  fs.mkdirSync(temporary);
  // Without hard links, because the files get another owner.
  execFileSync('git', ['-c', 'advice.detachedHead=false', 'clone', '-q', '--no-local', '.', clone]);
  const { ONLY, JOBS } = process.env;
  const own = { PATH: bin, HOME: directory, TMPDIR: temporary, ONLY, JOBS };
  const env: NodeJS.ProcessEnv = { ...registryEnvironment(), ...own };
  if (root.isMet()) execFileSync('chown', ['-hR', `${nobody}:${nobody}`, directory]);
  return { ...user, cwd: clone, env };
}

async function checkCluster(): Promise<void> {
  const options = prepare();
  // Ctrl-C reaches a whole process group.
  const make = spawn('make', ['cluster'], { ...options, detached: true });
  const signal = (name: NodeJS.Signals) => process.kill(-(make.pid as number), name);
  const closed = once(make, 'close');
  let output = '';
  const started = new Promise<void>((resolve) => {
    for (const stream of [make.stdout, make.stderr]) {
      stream.setEncoding('utf8').on('data', (text: string) => {
        process.stdout.write(text);
        output += text;
        if (output.includes('In another terminal, type:')) resolve();
      });
    }
  });
  const quorate = (...args: string[]) =>
    spawnSync('node', ['bin/quorate.js', ...args], { ...options, encoding: 'utf8' });
  try {
    await within(startTimeoutMillis, 'the start', Promise.race([started, closed]));
    assert.is(make.exitCode, null, '`make cluster` has ended');
    // Where the usual ports are in use, it says what to type first.
    options.env['QUORATE_TARGETS'] = /export QUORATE_TARGETS=(\S*)/.exec(output)?.[1];
    const put = quorate('put', 'colour', 'blue');
    assert.is(put.status, 0, put.stderr);
    assert.is(quorate('get', 'colour').stdout, 'blue');
    signal('SIGINT');
    await within(20_000, 'the end after Ctrl-C', closed);
    assert.is.not(quorate('get', 'colour', '--timeout', '1s').stdout, 'blue');
  } finally {
    if (make.exitCode === null && make.signalCode === null) signal('SIGKILL');
  }
  console.log('`make cluster` started, took a write, and ended on Ctrl-C');
}

function checkTests(): void {
  const options = prepare();
  const begin = performance.now();
  process.exitCode = spawnSync('make', ['test'], { ...options, stdio: 'inherit' }).status ?? 1;
  console.log(`\`make test\` took ${Math.round((performance.now() - begin) / 1000)} s`);
}

try {
  const check = { cluster: checkCluster, test: checkTests }[process.argv[2] ?? ''];
  if (check === undefined) throw new Error('name the command to check: cluster or test');
  await check();
} finally {
  fs.rmSync(directory, { recursive: true, force: true });
}
