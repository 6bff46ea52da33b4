/**
 * The version from which upgrade.long.test.ts upgrades. It is built from the history of this
 * repository, with its own packages, and kept in the user's cache.
 */

import { execFileSync } from 'node:child_process';
import {
  cpSync,
  existsSync,
  mkdirSync,
  mkdtempSync,
  readFileSync,
  renameSync,
  rmSync,
} from 'node:fs';
import { homedir } from 'node:os';
import { join } from 'node:path';
import { type Requirement, succeeds } from '../../requirements.ts';

/** CONTRIBUTING.md says when to move it. */
const pinnedCommit = 'f2230e4969e4beb7082333a112605e280a253179';

const cache = join(homedir(), '.cache/quorate/versions');

/** A shallow clone lacks the commit, and so does an archive. */
export const history: Requirement = {
  name: `commit ${pinnedCommit.slice(0, 8)}`,
  advice: 'use a git clone with all history: git fetch --unshallow',
  isMet: () => succeeds('git', 'cat-file', '-e', `${pinnedCommit}^{commit}`),
};

/** Builds it, unless it is in the cache. @returns a directory from which it can run */
export function buildOlderVersion(): string {
  const directory = join(cache, pinnedCommit);
  if (existsSync(directory)) return directory;
  mkdirSync(cache, { recursive: true });
  const work = mkdtempSync(join(cache, 'building-'));
  const [source, built] = [join(work, 'source'), join(work, 'built')];
  try {
    execFileSync('git', ['clone', '--quiet', '--shared', '--no-checkout', '.', source]);
    execFileSync('git', ['checkout', '--quiet', pinnedCommit], { cwd: source });
    // The runner of the tests has renamed this variable.
    const env = { NODE_EXTRA_CA_CERTS: process.env['REGISTRY_CA_CERTS'], ...process.env };
    execFileSync('make', ['build'], { cwd: source, env, stdio: 'inherit' });
    for (const part of ['package.json', 'bin', 'dist/program', 'node_modules/@lmdb']) {
      cpSync(join(source, part), join(built, part), { recursive: true });
    }
    // The cache never holds half a build. Another run may have finished first.
    if (!existsSync(directory)) renameSync(built, directory);
    return directory;
  } finally {
    rmSync(work, { recursive: true });
  }
}

/** Comparing main.js is enough: the names of the files that it imports contain their hashes. */
export function isSameBuild(one: string, other: string): boolean {
  const main = (directory: string) => readFileSync(join(directory, 'dist/program/main.js'));
  return main(one).equals(main(other));
}
