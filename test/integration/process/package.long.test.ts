/**
 * The package as users get it: packed, installed into an empty directory, from the file and from a
 * registry, and used by the example of the README.
 */

// time limit: 180 s

import { execFile, execFileSync } from 'node:child_process';
import { once } from 'node:events';
import * as fs from 'node:fs';
import { createServer, type Server } from 'node:http';
import type { AddressInfo } from 'node:net';
import * as os from 'node:os';
import * as path from 'node:path';
import { promisify } from 'node:util';
import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { Servers } from '../../support/process/servers.ts';
import { blocksOf } from './code-blocks.ts';

/** What a program may need beyond an empty one to import the client, connect and get a key. */
const startBytesMax = 30e6;

const run = promisify(execFile);
const root = process.cwd();
const location = fs.mkdtempSync(path.join(os.tmpdir(), 'quorate-package-'));
const app = path.join(location, 'app');
const { version } = JSON.parse(fs.readFileSync('package.json', 'utf8')) as { version: string };
const packed = path.join(location, `quorate-${version}.tgz`);
const servers = new Servers();
const npmHost = createRegistry();

test.before(async () => {
  await npm(root, 'pack', '--ignore-scripts', '--pack-destination', location);
  await once(npmHost.listen(0, '127.0.0.1'), 'listening');
  await install(app, packed);
});
test.after(async () => {
  npmHost.close();
  await servers.stopAll();
  fs.rmSync(location, { recursive: true });
});

/** A registry that has only this package, and the storage engine for this system. */
function createRegistry(): Server {
  const engine = `@lmdb/lmdb-${process.platform}-${process.arch}`;
  const enginePacked = path.join(location, 'engine.tgz');
  execFileSync('tar', ['-cf', enginePacked, '-C', 'node_modules/@lmdb', path.basename(engine)]);
  return createServer((request, response) => {
    const [name, file] = decodeURIComponent(request.url ?? '')
      .slice(1)
      .split('/-/');
    if (name !== 'quorate' && name !== engine) return response.writeHead(404).end('{}');
    if (file !== undefined)
      return response.end(fs.readFileSync(name === engine ? enginePacked : packed));
    const directory = name === engine ? `node_modules/${engine}` : '.';
    const manifest = JSON.parse(fs.readFileSync(`${directory}/package.json`, 'utf8'));
    const dist = { tarball: `http://${request.headers.host}/${name}/-/package.tgz` };
    const versions = { [manifest.version]: { ...manifest, dist } };
    return response.end(
      JSON.stringify({ name, 'dist-tags': { latest: manifest.version }, versions }),
    );
  });
}

async function npm(cwd: string, ...words: readonly string[]): Promise<string> {
  const { port } = (npmHost.address() ?? { port: 0 }) as AddressInfo;
  const own = [`--registry=http://127.0.0.1:${port}`, `--cache=${location}/cache`];
  const { stdout, stderr } = await run('npm', [...words, ...own], { cwd });
  return stdout + stderr;
}

/** Installs the package into an empty directory, without a word of warning. */
async function install(into: string, spec: string): Promise<void> {
  fs.mkdirSync(into);
  assert.match(await npm(into, 'install', spec), /^\s*added 2 packages in \w+\s*$/);
}

/** The example of the README. */
function example(): string {
  const found = blocksOf('README.md').find(({ language }) => language === 'js');
  if (found === undefined) throw new Error('README.md has no program');
  return found.text;
}

/** The example as CommonJS, which has no `await` outside of functions. */
function commonExample(requiring: string): string {
  const text = example().replace(/^import (.*) from 'quorate';$/m, 'const $1 = quorate;');
  return `${requiring}\nasync function main() {\n${text}}\nmain();\n`;
}

/** Runs the example with a server of its own. */
async function runsExample(file: string, text: string): Promise<void> {
  const { address } = await servers.add(file.replace('.', '-'));
  fs.writeFileSync(path.join(app, file), text);
  const env = { ...process.env, QUORATE_TARGETS: address };
  const { stdout, stderr } = await run(process.execPath, [file], { cwd: app, env });
  assert.equal([stdout, stderr], ['only this machine makes a backup now\n', '']);
}

async function typeChecks(
  files: readonly string[],
  types: readonly string[],
  more: object = {},
): Promise<void> {
  const typeRoots = [path.join(root, 'node_modules/@types')];
  const options = { module: 'nodenext', target: 'es2022', strict: true, noEmit: true };
  const config = { compilerOptions: { ...options, ...more, typeRoots, types }, files };
  fs.writeFileSync(path.join(app, 'tsconfig.json'), JSON.stringify(config));
  const compiler = path.join(root, 'node_modules/typescript-native/bin/tsc');
  const reported = await run(process.execPath, [compiler], { cwd: app }).catch((error) => error);
  assert.is(reported.stdout, '');
}

test('it installs from a registry', async () => {
  const other = path.join(location, 'other');
  await install(other, 'quorate');
  const { stdout } = await run('node_modules/.bin/quorate', ['--version'], { cwd: other });
  assert.is(stdout, `${version}\n`);
});

test('the command has what it loads late', async () => {
  fs.writeFileSync(path.join(app, 'server.yaml'), 'colour: red\n');
  const words = ['start', '--config', 'server.yaml'];
  const reported = await run('node_modules/.bin/quorate', words, { cwd: app }).catch(
    (error) => error,
  );
  assert.match(reported.stderr, /"msg":"config file: unknown setting \\"colour\\"/);
});

test('the example runs by import', async () => {
  await runsExample('example.mjs', example());
});

test('the example runs by require', async () => {
  await runsExample('example.cjs', commonExample("const quorate = require('quorate');"));
});

test('the example type-checks, by import and by require', async () => {
  fs.writeFileSync(path.join(app, 'example.mts'), example());
  const text = commonExample("import quorate = require('quorate');");
  fs.writeFileSync(path.join(app, 'example.cts'), text);
  await typeChecks(['example.mts', 'example.cts'], ['node']);
});

test("the adapter loads beside Socket.IO's, by import and by require, and has types", async () => {
  const peer = path.join(app, 'node_modules/socket.io-adapter');
  fs.symlinkSync(path.join(root, 'node_modules/socket.io-adapter'), peer);
  const use = 'console.log(typeof adapter.createAdapter);\n';
  const programs = {
    'adapter.mts': `import * as adapter from 'quorate/socket.io';\n${use}`,
    'adapter.cts': `import adapter = require('quorate/socket.io');\n${use}`,
    'adapter.mjs': `import * as adapter from 'quorate/socket.io';\n${use}`,
    'adapter.cjs': `const adapter = require('quorate/socket.io');\n${use}`,
  };
  for (const [file, text] of Object.entries(programs)) fs.writeFileSync(path.join(app, file), text);
  await typeChecks(['adapter.mts', 'adapter.cts'], ['node']);
  for (const file of ['adapter.mjs', 'adapter.cjs']) {
    assert.is((await run(process.execPath, [file], { cwd: app })).stdout, 'function\n');
  }
  fs.rmSync(peer);
});

test('the types need no others', async () => {
  fs.writeFileSync(path.join(app, 'bare.mts'), "export { connect } from 'quorate';\n");
  await typeChecks(['bare.mts'], []);
});

for (const module of ['node16', 'preserve']) {
  test(`the types resolve with "module": "${module}", and take an undefined signal`, async () => {
    const text = `
      import { connect } from 'quorate';
      export async function use(signal: AbortSignal | undefined) {
        const client = await connect({ signal });
        await client.put('a', 'b', { signal, lease: await client.lease({ signal }) });
        return [client.follow({ signal }), client.watch({ key: 'a', signal })];
      }`;
    const files = ['signal.mts', 'signal.cts'];
    for (const file of files) fs.writeFileSync(path.join(app, file), text);
    await typeChecks(files, [], { module, exactOptionalPropertyTypes: true });
  });
}

/** The words for Node, and the line that loads the package. Jest cannot require modules. */
const loadings: Readonly<Record<string, readonly [readonly string[], string]>> = {
  import: [['--input-type=module'], "import { connect, createServer } from 'quorate';"],
  'require as in Jest': [
    ['--no-require-module'],
    "const { connect, createServer } = require('quorate');",
  ],
};

for (const [how, [flags, loading]] of Object.entries(loadings)) {
  test(`a client and a server work while timers are fake, by ${how}`, async () => {
    const text = `
    ${loading}
    const names = ['setTimeout', 'setInterval', 'setImmediate', 'queueMicrotask'];
    for (const name of names) globalThis[name] = () => ({ ref() {}, unref() {} });
    performance.now = () => 0;
    const options = { id: 'a', listen: '127.0.0.1:0', mdns: false, data: '${how}' };
    createServer(options).then(async (server) => {
      const client = await connect({ targets: server.addresses });
      const lease = await client.lease();
      console.log(lease.remainingMillis < 9900);
      await client.close();
      await server.stop();
    });`;
    const words = [...flags, '--eval', text];
    const { stdout } = await run(process.execPath, words, { cwd: app, timeout: 30_000 });
    assert.is(stdout, 'true\n');
  });
}

test('a program that only connects needs little memory', async () => {
  const { address } = await servers.add('server1');
  const measure = 'console.log(process.memoryUsage().rss);';
  const connecting = `
    import { connect } from 'quorate';
    const client = await connect({ targets: ['${address}'] });
    await client.get('key');
    ${measure}
    await client.close();`;
  /** The least of several runs: whatever else the machine does only adds to it. */
  const least = async (text: string): Promise<number> => {
    const runs: number[] = [];
    for (let i = 0; i < 5; i++) {
      const words = ['--input-type=module', '--eval', text];
      const { stdout } = await run(process.execPath, words, { cwd: app });
      runs.push(JSON.parse(stdout));
    }
    return Math.min(...runs);
  };
  const bytes = (await least(connecting)) - (await least(measure));
  assert.ok(bytes < startBytesMax, `${bytes} bytes`);
});

test.run();
