/**
 * What a test may need besides Node.js, npm, make, git and a POSIX shell. A test whose requirement
 * is missing is skipped and says why. It never counts as passed. The runner groups these messages,
 * and the CI fails on them.
 */

import { spawnSync } from 'node:child_process';
import { existsSync, readdirSync } from 'node:fs';
import { networkInterfaces } from 'node:os';
import { delimiter, join } from 'node:path';
import { type Test, test } from 'uvu';

/** A program, a privilege, or a feature of the machine. */
export interface Requirement {
  readonly name: string;
  /** How to get it. */
  readonly advice: string;
  readonly isMet: () => boolean;
}

/**
 * Like uvu's `test`. If a requirement is missing, its tests are skipped and its `before` hooks do
 * not run. `const test = testWith(…)` applies to a whole file.
 */
export function testWith(...requirements: readonly Requirement[]): Test {
  const missing = requirements.find(({ isMet }) => !isMet());
  if (missing === undefined) return test;
  const skip = (name: string): void => {
    console.log(`skipped for lack of ${missing.name} (${missing.advice}): ${name}`);
    // biome-ignore lint/suspicious/noSkippedTests: the one place where tests are skipped.
    test.skip(name);
  };
  const before = Object.assign(() => {}, { each: () => {} });
  return Object.assign(skip, test, { before });
}

/** Whether a program exists and ends with exit code 0. */
export function succeeds(program: string, ...args: readonly string[]): boolean {
  return spawnSync(program, args, { stdio: 'ignore' }).status === 0;
}

/** The paths of all programs with this name, in the order of the PATH. */
export function findPrograms(name: string): readonly string[] {
  const directories = (process.env['PATH'] ?? '').split(delimiter);
  return directories.map((directory) => join(directory, name)).filter((path) => existsSync(path));
}

/** The first Python on the PATH that has these modules. Version managers often hide the
 * system's. */
export function findPython(...modules: readonly string[]): string | undefined {
  return findPrograms('python3').find((path) => succeeds(path, '-c', `import ${modules}`));
}

/** Something that a group of bin/install-tools.sh installs. @param isMet @default on the PATH */
export function tool(
  name: string,
  group: string,
  isMet = () => findPrograms(name).length > 0,
): Requirement {
  return { name, advice: `bin/install-tools.sh ${group}`, isMet };
}

/** Name it first: `--strict` tolerates only this one, so that the CI also runs without root. */
export const root: Requirement = {
  name: 'root',
  advice: 'run the tests as root',
  isMet: () => process.getuid?.() === 0,
};

export const linux: Requirement = {
  name: 'Linux',
  advice: 'run the tests on Linux',
  isMet: () => process.platform === 'linux',
};

/** Namespaces, as `unshare` creates them with these options. */
export function namespaces(...options: readonly string[]): Requirement {
  return {
    name: 'namespaces',
    advice: 'use Linux, or a privileged container',
    isMet: () => succeeds('unshare', ...options, 'true'),
  };
}

export const gitClone: Requirement = {
  name: 'a git repository',
  advice: 'get the source with git clone',
  isMet: () => existsSync('.git'),
};

export const ipv6: Requirement = {
  name: 'IPv6',
  advice: 'give the loopback interface the address ::1',
  isMet: () =>
    Object.values(networkInterfaces()).some((all) => all?.some(({ address }) => address === '::1')),
};

/** Older versions and LibreSSL lack options that the tests use. */
export const openssl = tool('OpenSSL 3', 'system', () =>
  /^OpenSSL [3-9]/.test(String(spawnSync('openssl', ['version']).stdout)),
);

/** It runs a command on a terminal. BSD's program of that name has other options. */
export const terminal = tool("util-linux's script", 'system', () =>
  succeeds('script', '--version'),
);

/** The path of the library that shifts a process's wall clock. Debian has it in the directory of
 * the machine's architecture. */
export function findFaketime(): string | undefined {
  return (existsSync('/usr/lib') ? readdirSync('/usr/lib') : [])
    .map((name) => `/usr/lib/${name}/faketime/libfaketimeMT.so.1`)
    .find((path) => existsSync(path));
}

export const faketime = tool('libfaketime', 'system', () => findFaketime() !== undefined);
