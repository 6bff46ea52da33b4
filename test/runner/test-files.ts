/**
 * Finds the test files of a run, and reads from their names and heads how each must be run.
 */

import { readdirSync, readFileSync } from 'node:fs';
import { dirname, resolve, sep } from 'node:path';
import { isSoak } from '../soak.ts';

/** The folders whose tests start servers or use sockets, and so depend on real time. */
const realTimeFolders =
  /^(?:integration|lab|fuzz|samples|bench|runner)\/|^unit\/\w+\/(?:api|tools|transport|etcd|zookeeper)\//;

/** The folders whose files without real time share processes. */
const sharingFolders = /^(?:unit|sim)\//;

/** How many times as long a file may take in the background. */
const backgroundSlowdown = 4;

/** A test file. */
export interface TestFile {
  readonly path: string;
  /** The path below the root, with slashes. */
  readonly name: string;
  readonly limitSeconds: number;
  /** A busy machine can fail the file, so only few of its kind run at once. */
  readonly hasRealTime: boolean;
  /** The file computes for long, and uses the time that the files with real time leave. */
  readonly isInBackground: boolean;
  /** The file may run in a process in which others have run (shared-main.mjs). */
  readonly sharesProcess: boolean;
  /** The file fills the machine, so it runs while no other does. */
  readonly isAlone: boolean;
  /** The file downloads packages, which it could not do in a network namespace. */
  readonly needsRegistry: boolean;
  readonly isLong: boolean;
  readonly isSoakOnly: boolean;
  /** Why the file fails without being run, or null. */
  readonly fault: string | null;
}

/** Which files run. */
export interface Choice {
  readonly root: string;
  /** For a file that states no limit. */
  readonly limitSeconds: number;
  readonly long: boolean;
  readonly filters: readonly string[];
  readonly except: string | null;
}

function describe(name: string, choice: Choice): TestFile {
  const path = resolve(choice.root, name);
  const text = readFileSync(path, 'utf8');
  const stated = /^\/\/ time limit: (\d+) s$/m.exec(text);
  const isSoakOnly = name.endsWith('.soak.test.ts');
  const isLong = isSoakOnly || name.endsWith('.long.test.ts');
  const hasRealTime = realTimeFolders.test(name);
  const isInBackground = isLong && !hasRealTime;
  const limitSeconds = stated === null ? choice.limitSeconds : Number(stated[1]);
  return {
    path,
    name,
    limitSeconds: limitSeconds * (isInBackground ? backgroundSlowdown : 1),
    hasRealTime,
    isInBackground,
    sharesProcess:
      !hasRealTime &&
      sharingFolders.test(name) &&
      !/^\/\/ (?:own process|runs alone)\b/m.test(text),
    isAlone: /^\/\/ runs alone\b/m.test(text),
    needsRegistry: /^\/\/ needs the registry\b/m.test(text),
    isLong,
    isSoakOnly,
    fault: /^\s*[\w.]+\.run\(\);?\s*$/m.test(text) ? null : 'has no `.run()`: uvu runs none of it',
  };
}

/** The files to run. Those with long limits come first, so that none of them runs last, alone. */
export function findFiles(choice: Choice): readonly TestFile[] {
  const { filters } = choice;
  const isWanted = ({ name, isLong, isSoakOnly }: TestFile): boolean => {
    if (choice.long && !isLong) return false;
    if (choice.except !== null && name.includes(choice.except)) return false;
    const found = filters.filter((filter) => name.includes(filter));
    if (isSoakOnly && !isSoak) return found.some((filter) => !`${dirname(name)}/`.includes(filter));
    return filters.length === 0 ? isLong === choice.long : found.length > 0;
  };
  return readdirSync(choice.root, { recursive: true, encoding: 'utf8' })
    .filter((name) => name.endsWith('.test.ts') && !name.split(sep).includes('node_modules'))
    .map((name) => describe(name.replaceAll(sep, '/'), choice))
    .filter(isWanted)
    .sort((a, b) => b.limitSeconds - a.limitSeconds || (a.name < b.name ? -1 : 1));
}
