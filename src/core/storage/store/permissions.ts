/**
 * The flags that give a new thread or process the permissions of this one, under
 * `node --permission`. Node cannot list permissions, only answer whether there is one. So the paths
 * are collected from wherever flags can be given, and each is then checked.
 *
 * Invariant: the flags grant only what this thread may do now. A permission that the program has
 * dropped is not passed on, and a relative path does not follow a change of directory.
 */

import { randomUUID } from 'node:crypto';
import { readFileSync, statSync } from 'node:fs';
import { resolve } from 'node:path';
import { parseArgs } from 'node:util';
import { unlessThrown } from '../../base/errors.ts';

/** The flags for all that Quorate does besides using files, by the names of their scopes. */
export const scopeFlags = {
  addon: '--allow-addons',
  child: '--allow-child-process',
  net: '--allow-net',
  worker: '--allow-worker',
} as const;

/** How files are used. */
export type FileAccess = 'read' | 'write';

/** Node takes flags from the environment too. */
const { env } = process;

/** Whether Node refuses what is not permitted. With `--permission-audit` it only reports that. */
function isRestricted(): boolean {
  if (process.permission === undefined) return false;
  return !givenOptions().some((options) => options['permission-audit'] === true);
}

/** Whether this thread has a permission, or needs none. */
export function isPermitted(scope: keyof typeof scopeFlags | `fs.${FileAccess}`, path?: string) {
  return process.permission?.has(scope, path) !== false || !isRestricted();
}

/** Whether this thread may use every path that begins with `prefix`. */
export function isPermittedBelow(access: FileAccess, prefix: string): boolean {
  // Only a wildcard covers a name that nobody knows.
  return isPermitted(`fs.${access}`, prefix + randomUUID());
}

/** The flags for a new thread or process; none if this thread is not restricted. */
export function permissionFlags(): string[] {
  if (!isRestricted()) return [];
  const scopes = Object.keys(scopeFlags) as (keyof typeof scopeFlags)[];
  return [
    '--permission',
    ...scopes.filter((scope) => isPermitted(scope)).map((scope) => scopeFlags[scope]),
    ...fileFlags('read'),
    ...fileFlags('write'),
    // The program has shown the warnings about these flags, and each helper would repeat them.
    '--disable-warning=SecurityWarning',
    '--disable-warning=ExperimentalWarning',
  ];
}

/** NODE_OPTIONS for a new process, with `permissionFlags` in place of its own permissions. */
export function withPermissions(nodeOptions: string | undefined): string | undefined {
  const flags = permissionFlags();
  if (flags.length === 0) return nodeOptions;
  const words = wordsOf(nodeOptions);
  const isPath = (at: number): boolean => /^--allow.fs.(?:read|write)$/.test(words[at - 1] ?? '');
  const others = words.filter((word, at) => !/^--allow[-_]/.test(word) && !isPath(at));
  return [...others, ...flags].map(quoted).join(' ');
}

/** A word of NODE_OPTIONS. `--permission` must stay without quotes: unless `spawn` finds that word,
 * it adds the flags with which this process was started. */
function quoted(word: string): string {
  return /[ "]/.test(word) ? `"${word.replace(/["\\]/g, '\\$&')}"` : word;
}

function fileFlags(access: FileAccess): string[] {
  const name = `allow-fs-${access}`;
  const given = givenOptions().flatMap((options) => options[name] ?? []);
  const grants = given.flatMap((path) => (typeof path === 'string' ? grantsFor(access, path) : []));
  return [...new Set(grants)].map((grant) => `--${name}=${grant}`);
}

/** What a path from a flag still permits, as absolute paths. */
function grantsFor(access: FileAccess, given: string): string[] {
  if (given === '*') return process.permission.has(`fs.${access}`) ? [given] : [];
  return meaningsOf(given).flatMap((path) => {
    // Node ignores what follows a wildcard, and adds one to a directory that exists.
    const prefix = path.includes('*') ? path.slice(0, path.indexOf('*')) : `${path}/`;
    if (isPermittedBelow(access, prefix)) return `${prefix.replace('//', '/')}*`;
    const isDirectory = unlessThrown(() => statSync(path).isDirectory());
    return !isDirectory && !path.includes('*') && isPermitted(`fs.${access}`, path) ? path : [];
  });
}

/** What a path may have meant at the start. The program may have changed its directory since. */
function meaningsOf(path: string): string[] {
  return [resolve(path), resolve(env['PWD'] ?? '', path)];
}

/** Node's options by name, from each of its sources: the command line, NODE_OPTIONS, and the
 * sections of a configuration file. */
function givenOptions(): Readonly<Record<string, unknown>>[] {
  const paths = { type: 'string', multiple: true } as const;
  const args = [...wordsOf(env['NODE_OPTIONS']), ...process.execArgv].map((word) =>
    // Node also accepts underscores in the names of flags.
    word.replace(/^--[^=]+/, (name) => name.replaceAll('_', '-')),
  );
  const options = { 'allow-fs-read': paths, 'allow-fs-write': paths };
  const { values } = parseArgs({ args, options, strict: false });
  const files = Object.entries(values)
    .filter(([name]) => name.endsWith('config-file'))
    .flatMap(([, file]) => meaningsOf(typeof file === 'string' ? file : 'node.config.json'))
    .map((file) => unlessThrown(() => JSON.parse(readFileSync(file, 'utf8'))));
  return [values, ...files.flatMap((file) => [file?.permission ?? {}, file?.nodeOptions ?? {}])];
}

/** Splits NODE_OPTIONS as Node does: at spaces outside of double quotes, inside which a backslash
 * escapes the next character. */
function wordsOf(nodeOptions = ''): string[] {
  const words = nodeOptions.match(/(?:"(?:\\.|[^"\\])*"|[^ "])+/gs) ?? [];
  const unquoted = (_: string, inside: string): string => inside.replace(/\\(.)/gs, '$1');
  return words.map((word) => word.replace(/"((?:\\.|[^"\\])*)"/gs, unquoted));
}
