/**
 * Generates src/generated from the schemas in src/proto: types and codecs (buf.gen.yaml), and the
 * descriptors that JSON and gRPC's reflection need.
 */

import { execFileSync } from 'node:child_process';
import { writeFileSync } from 'node:fs';
import { resolve } from 'node:path';

process.chdir(resolve(import.meta.dirname, '..'));
// buf would write to the home directory, which the user of a build may not have.
const env = { ...process.env, BUF_CACHE_DIR: 'node_modules/.cache/buf' };
const buf = (...args) =>
  execFileSync(process.execPath, ['node_modules/@bufbuild/buf/bin/buf', ...args], {
    env,
    stdio: ['ignore', 'pipe', 'inherit'],
  });

buf('generate');
const set = buf('build', '--as-file-descriptor-set', '--exclude-source-info', '-o', '-');
writeFileSync(
  'src/generated/descriptors.ts',
  `/** The FileDescriptorSet of all schemas, in base64. */\n` +
    `export const descriptorSet: string = '${set.toString('base64')}';\n`,
);
