/**
 * package.json says which Node.js Quorate needs. On an older one, each way to start Quorate says so
 * in one sentence. The files that cannot read package.json name the same version.
 */

import { spawnSync } from 'node:child_process';
import { readdirSync, readFileSync } from 'node:fs';
import { test } from 'uvu';
import * as assert from 'uvu/assert';

const { engines } = JSON.parse(readFileSync('package.json', 'utf8'));
const nodeMin = Number(engines.node.replace('>=', ''));
const older = `${nodeMin - 1}.9.0`;
const sentence = `Quorate needs Node.js ${nodeMin} or newer, but this is ${older}\n`;

/** Runs a command whose Node claims to have this version. */
function runAs(version: string, [file = '', ...words]: readonly string[]) {
  const claim = `Object.defineProperty(process.versions, 'node', { value: '${version}' })`;
  const NODE_OPTIONS = `--import="data:text/javascript,${encodeURIComponent(claim)}"`;
  return spawnSync(file, words, { env: { ...process.env, NODE_OPTIONS }, encoding: 'utf8' });
}

const loadings = ['quorate', 'quorate/socket.io'].flatMap((name) => [
  ['--input-type=module', '--eval', `import '${name}'`],
  ['--eval', `require('${name}')`],
  ['--no-require-module', '--eval', `require('${name}')`],
]);

for (const words of [['bin/quorate.js', '--version'], ...loadings]) {
  test(`node ${words.join(' ')} says what it needs`, () => {
    // Like an older Node, this one then cannot parse `using`.
    const oldParser = '--no-js-explicit-resource-management';
    const { status, stderr } = runAs(older, [process.execPath, oldParser, ...words]);
    assert.match(stderr, sentence);
    assert.is(status, 1);
    assert.is(runAs(`${nodeMin}.0.0`, [process.execPath, ...words]).stderr, '');
  });
}

test('make says what it needs', () => {
  const { status, stderr } = runAs(older, ['make', 'generated']);
  assert.match(stderr, sentence);
  assert.is(status, 2);
});

test('the images have that version', () => {
  const workflows = readdirSync('.github/workflows').map((name) => `.github/workflows/${name}`);
  for (const file of ['Dockerfile', ...workflows]) {
    const versions = readFileSync(file, 'utf8').match(/(?<=\bnode:)\d+/g) ?? [];
    assert.equal([...new Set(versions)], [`${nodeMin}`], file);
  }
});

test.run();
