#!/usr/bin/env node
/**
 * The command. It only checks that what it needs is there, in words that an old Node understands,
 * and hands over to the built program: all of it in few files, or each module in its own for anyone
 * who asks what they do: profilers (QUORATE_MODULES) and V8's coverage.
 */

// The same as in package.json, which the single executable does not have.
const nodeMin = 26;
const { node } = process.versions;
const wantsModules = process.env.QUORATE_MODULES || process.env.NODE_V8_COVERAGE;
// An `import` of one of Node's modules would load all its optional parts.
const builtin = (name) => process.getBuiltinModule(`node:${name}`);

if (Number.parseInt(node, 10) < nodeMin) {
  console.error(`Quorate needs Node.js ${nodeMin} or newer, but this is ${node}`);
  process.exitCode = 1;
} else {
  // Scripts that rotate logs send these signals, and systemd sends them to all processes of a unit.
  // At SIGUSR1 Node would open its debugger, which obeys any account, and at SIGUSR2 it would end.
  for (const signal of ['SIGUSR1', 'SIGUSR2']) process.on(signal, () => {});
  // Node undoes what nohup has done to SIGHUP, but nohup also leaves a command without a terminal.
  if (![0, 1, 2].some(builtin('tty').isatty)) process.on('SIGHUP', () => {});
  if (process.argv[2] === 'start') listenEarly();
  // A server writes only where its settings say.
  if (!wantsModules && !['start', 'etcd'].includes(process.argv[2])) cacheCompiledCode();
  const modules = new URL('../dist/service/cli/main.js', import.meta.url);
  // The published package does not have them.
  const main =
    wantsModules && builtin('fs').existsSync(modules) ? modules : '../dist/program/main.js';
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
 * Lets Node keep the compiled program in the account's cache directory. Whoever can change that
 * code runs as this account. So Node's default, the shared temporary directory, is never used.
 */
function cacheCompiledCode() {
  const { NODE_COMPILE_CACHE, NODE_DISABLE_COMPILE_CACHE, XDG_CACHE_HOME = '' } = process.env;
  if (NODE_COMPILE_CACHE || NODE_DISABLE_COMPILE_CACHE || builtin('sea').isSea()) return;
  const { existsSync, mkdirSync, realpathSync, statSync } = builtin('fs');
  const { basename, dirname, isAbsolute, join } = builtin('path');
  try {
    const caches = isAbsolute(XDG_CACHE_HOME)
      ? XDG_CACHE_HOME
      : join(builtin('os').homedir(), '.cache');
    if (!isAbsolute(caches)) return;
    let directory = realpathSync.native(dirname(caches));
    for (const name of [basename(caches), 'quorate', 'compiled']) {
      const below = join(directory, name);
      // Root must leave nothing in the home of another account, which `sudo -E` names.
      if (!existsSync(below) && isGuarded(directory)) mkdirSync(below, 0o700);
      directory = realpathSync.native(below);
    }
    // Node creates a directory in there, which the umask may leave open.
    const isClosed = (statSync(directory).mode & 0o077) === 0;
    if (isClosed && isGuarded(directory)) builtin('module').enableCompileCache(directory);
  } catch {
    // Without a home, on a read-only disk and on Windows, the command only starts later.
  }
}

/** Whether only this account and root can replace a directory, or their own entries in it. */
function isGuarded(directory) {
  const { uid, mode } = builtin('fs').statSync(directory);
  const isSticky = (mode & 0o1000) !== 0;
  if ((uid !== process.geteuid() && uid !== 0) || ((mode & 0o022) !== 0 && !isSticky)) return false;
  const above = builtin('path').dirname(directory);
  return above === directory || isGuarded(above);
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
    const status = builtin('fs').readFileSync('/proc/self/status', 'latin1');
    const caught = Number.parseInt(/^SigCgt:\s*(\w+)/m.exec(status)[1].slice(-4), 16);
    return (caught & 0x0002) > 0 !== (caught & 0x4000) > 0;
  } catch {
    return false;
  }
}
