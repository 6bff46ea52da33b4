/**
 * Runs the README's two commands as a newcomer does: in a fresh clone of the last commit, as a user
 * who is not root, with an empty home. The PATH has only Node.js, npm, make, git and basic
 * utilities, so tests find no other program. The CI runs this before anything is installed, so it
 * imports no package.
 *
 * Usage: node test/fresh-clone.mjs cluster|test DIRECTORY
 *   cluster  clones into DIRECTORY/quorate; `make cluster` starts, takes a write, ends on Ctrl-C
 *   test     `make test` passes in that clone, and skips nothing
 */

import assert from 'node:assert/strict';
import { execFileSync, spawn, spawnSync } from 'node:child_process';
import { once } from 'node:events';
import * as fs from 'node:fs';
import { delimiter, dirname, join, resolve } from 'node:path';

/** Besides make and git, all are part of POSIX. */
const programs = (
  'make git sh awk basename cat chmod cp cut date dirname env false find grep head id kill ln ls ' +
  'mkdir mkfifo mv printf rm rmdir sed sleep sort tail tee test touch tr true uname wc xargs'
).split(' ');

/** Includes `npm ci` and the build, on a slow network. */
const startTimeoutMillis = 300_000;
const stopTimeoutMillis = 20_000;

const nobody = 65_534;
const isRoot = process.getuid() === 0;
const user = isRoot ? { uid: nobody, gid: nobody } : {};

const check = { cluster: checkCluster, test: checkTests }[process.argv[2]];
assert.ok(check && process.argv[3], 'usage: node test/fresh-clone.mjs cluster|test DIRECTORY');
const home = resolve(process.argv[3]);
const [bin, clone, temporary] = ['bin', 'quorate', 'tmp'].map((name) => join(home, name));
const env = { ...registryEnvironment(), PATH: bin, HOME: home, TMPDIR: temporary };
/** The options of `spawn` for a command that the user types in the clone. */
const typed = { ...user, cwd: clone, env };
await check();

/** The file or directory itself, or a copy if the user cannot reach it, as in root's home. */
function reachable(path, name) {
  if (spawnSync('sh', ['-c', 'test -r "$0"', path], user).status === 0) return path;
  const copy = join(home, name);
  if (!fs.existsSync(copy)) fs.cpSync(path, copy, { recursive: true, dereference: true });
  return copy;
}

function findProgram(name, directories = process.env.PATH.split(delimiter)) {
  return directories.map((directory) => join(directory, name)).find((path) => fs.existsSync(path));
}

function linkPrograms() {
  fs.mkdirSync(bin);
  // The npm on the PATH may be the shim of a version manager.
  const npmCli = findProgram('npm', [dirname(process.execPath)]) ?? findProgram('npm');
  const npm = reachable(dirname(dirname(fs.realpathSync(npmCli))), 'npm');
  fs.symlinkSync(reachable(process.execPath, 'node'), join(bin, 'node'));
  for (const name of ['npm', 'npx']) {
    fs.symlinkSync(join(npm, `bin/${name}-cli.js`), join(bin, name));
  }
  for (const name of programs) {
    const path = findProgram(name);
    // Some systems have a few of them only inside the shell.
    if (path !== undefined) fs.symlinkSync(path, join(bin, name));
  }
}

/** What npm needs to reach the same registry as ours. */
function registryEnvironment() {
  const proxies = Object.entries(process.env).filter(([name]) => /^\w+_proxy$/i.test(name));
  const found = Object.fromEntries(proxies);
  for (const name of ['registry', 'proxy', 'https-proxy', 'noproxy', 'cafile']) {
    const value = execFileSync('npm', ['config', 'get', name], { encoding: 'utf8' }).trim();
    if (value === '' || value === 'null') continue;
    found[`npm_config_${name}`] = name === 'cafile' ? reachable(value, 'cafile') : value;
  }
  const certificates = process.env.NODE_EXTRA_CA_CERTS;
  if (certificates) found.NODE_EXTRA_CA_CERTS = reachable(certificates, 'certificates');
  return found;
}

function prepare() {
  linkPrograms();
  fs.mkdirSync(temporary);
  // Without hard links, because the files get another owner.
  execFileSync('git', ['-c', 'advice.detachedHead=false', 'clone', '-q', '--no-local', '.', clone]);
  if (isRoot) execFileSync('chown', ['-hR', `${nobody}:${nobody}`, home]);
}

/** Prints the output of `make cluster`. @returns it, once the cluster is ready or make has ended */
function untilReady(make) {
  let output = '';
  return new Promise((done) => {
    make.once('close', () => done(output));
    for (const stream of [make.stdout, make.stderr]) {
      stream.setEncoding('utf8').on('data', (text) => {
        process.stdout.write(text);
        output += text;
        if (output.includes('In another terminal, type:')) done(output);
      });
    }
  });
}

async function checkCluster() {
  prepare();
  // Ctrl-C reaches a whole process group.
  const make = spawn('make', ['cluster'], { ...typed, detached: true });
  const isRunning = () => make.exitCode === null && make.signalCode === null;
  const kill = () => isRunning() && process.kill(-make.pid, 'SIGKILL');
  const timeout = setTimeout(kill, startTimeoutMillis);
  const quorate = (...args) =>
    spawnSync('node', ['bin/quorate.js', ...args], { ...typed, encoding: 'utf8' });
  try {
    const output = await untilReady(make);
    assert.ok(isRunning(), `\`make cluster\` has failed, or took over ${startTimeoutMillis} ms`);
    // Where the usual ports are in use, it says what to type first.
    env.QUORATE_TARGETS = /export QUORATE_TARGETS=(\S*)/.exec(output)?.[1];
    const put = quorate('put', 'colour', 'blue');
    assert.equal(put.status, 0, put.stderr);
    assert.equal(quorate('get', 'colour').stdout, 'blue');
    process.kill(-make.pid, 'SIGINT');
    await once(make, 'close', { signal: AbortSignal.timeout(stopTimeoutMillis) });
    assert.notEqual(quorate('get', 'colour', '--timeout', '1s').stdout, 'blue');
  } finally {
    clearTimeout(timeout);
    kill();
  }
  console.log('`make cluster` started, took a write, and ended on Ctrl-C');
}

function checkTests() {
  const { status } = spawnSync('make', ['test', 'STRICT=1'], { ...typed, stdio: 'inherit' });
  process.exitCode = status ?? 1;
}
