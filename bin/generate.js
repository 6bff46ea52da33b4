/**
 * Generates src/proto/generated from src/proto/schemas: types and codecs (buf.gen.yaml), and the
 * descriptors that JSON and gRPC's reflection need.
 */

import { execFileSync } from 'node:child_process';
import { readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { resolve } from 'node:path';

process.chdir(resolve(import.meta.dirname, '..'));
// buf would write to the home directory, which the user of a build may not have.
const env = { ...process.env, BUF_CACHE_DIR: 'node_modules/.cache/buf' };
const buf = (...args) =>
  execFileSync(process.execPath, ['node_modules/@bufbuild/buf/bin/buf', ...args], {
    env,
    stdio: ['ignore', 'pipe', 'inherit'],
  });

/** What ts-proto writes, and what takes its place. These took a third of the time of a long range
 * (docs/adr/0035). The writer of protobuf.ts checks the range of a number. */
const shortcuts = [
  [/new Uint8Array\(0\)/g, 'noBytes'],
  [/ *if \(BigInt\.asU?IntN\(64, BigInt\(.*\n.*\n *}\n/gi, ''],
  [/int64\(BigInt\((.*?)\)\)/g, 'int64($1)'],
  [/Number\(int64\.toString\(\)\)/g, 'Number(int64)'],
];

buf('generate');
const files = readdirSync('src/proto/generated', { recursive: true })
  .filter((name) => name.endsWith('.ts'))
  .map((name) => `src/proto/generated/${name}`)
  .map((path) => [path, readFileSync(path, 'utf8')]);
for (const [pattern] of shortcuts) {
  if (files.some(([, generated]) => generated.search(pattern) >= 0)) continue;
  throw new Error(`ts-proto no longer writes ${pattern}: see docs/dev/internals.md`);
}
for (const [path, generated] of files) {
  const text = shortcuts.reduce((all, pair) => all.replace(...pair), generated);
  const constant = text.includes('noBytes') ? '\nconst noBytes = new Uint8Array(0);\n' : '';
  writeFileSync(path, text + constant);
}
const set = buf('build', '--as-file-descriptor-set', '--exclude-source-info', '-o', '-');
writeFileSync(
  'src/proto/generated/descriptors.ts',
  `/** The FileDescriptorSet of all schemas, in base64. */\n` +
    `export const descriptorSet: string = '${set.toString('base64')}';\n`,
);
