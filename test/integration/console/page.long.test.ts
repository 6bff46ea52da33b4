/**
 * The page in a real Chromium, with one server: its size, and what must never happen in a browser.
 * failures.soak.test.ts uses all views on a cluster.
 */

import { once } from 'node:events';
import type { ServerResponse } from 'node:http';
import { createServer, request as httpRequest } from 'node:http';
import type { AddressInfo } from 'node:net';
import { hostname } from 'node:os';
import { gzipSync } from 'node:zlib';
import type { Browser } from 'playwright-core';
import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { sendFile } from '../../../src/addons/console/backend/responses.ts';
import { consoleFiles } from '../../../src/addons/console/console-files.ts';
import { newSecretText } from '../../../src/core/transport/network/network-secret.ts';
import { connect } from '../../../src/service/client/connect.ts';
import { testWith } from '../../requirements.ts';
import { soakWith } from '../../soak.ts';
import { password, withStage } from '../../support/access/stage.ts';
import { runWith } from '../../support/cli/command-stage.ts';
import { ConsoleStage } from '../../support/console/console-stage.ts';
import { AuthClient } from '../../support/etcd/auth-client.ts';
import { browserProgram, findingsOf, handsOn, openPage, startBrowser } from './browser.ts';

const testWithBrowser = testWith(browserProgram);
const soak = soakWith(browserProgram);

let browser: Browser;
testWithBrowser.before(async () => {
  browser = await startBrowser(['--host-resolver-rules=MAP evil.example 127.0.0.1']);
});
test.after(() => browser?.close());

test('all files of the page together have less than 200 KB', () => {
  const sizes = Object.values(consoleFiles()).map(({ gzip }) => Buffer.from(gzip, 'base64').length);
  assert.ok(sizes.length > 0 && sizes.reduce((sum, size) => sum + size) < 200_000, String(sizes));
});

testWithBrowser('stored markup stays text, and changes arrive by one stream', async () => {
  await using stage = await ConsoleStage.start();
  const markup = '<img src=x onerror=alert(1)>';
  await stage.client.put(markup, `{"a":"<script>alert(1)</script>\u202e"}`);
  const faults: string[] = [];
  const page = await openPage(browser, `http://${stage.address}/`, faults);
  await page.getByRole('heading', { name: 'Healthy, writes work' }).waitFor();
  await page.keyboard.press('3');
  await page.getByRole('link', { name: markup }).click();
  await page.getByText('"<script>alert(1)</script>\\u{202e}"').waitFor();
  assert.equal(await findingsOf(page), []);
  const requests: string[] = [];
  page.on('request', (request) => requests.push(request.url()));
  await stage.client.put('another', '');
  await page.getByRole('link', { name: 'another' }).waitFor();
  assert.equal(
    [requests, faults, await page.locator('main :is(img, script)').count()],
    [[], [], 0],
  );
  // Even a mistake in the page could neither insert markup nor send data away.
  const attempts = await page.evaluate(`Promise.allSettled([
    (async () => { document.body.innerHTML = '<b>'; })(),
    fetch('http://localhost:${stage.address.split(':')[1]}/', { mode: 'no-cors' }),
  ]).then((all) => all.map(({ status }) => status))`);
  assert.equal(attempts, ['rejected', 'rejected']);
});

testWithBrowser('a stream is deleted after a query', async () => {
  await using stage = await ConsoleStage.start({ console: 'write' });
  const { client } = stage;
  await client.append('tea', { stream: 'orders' });
  const page = await openPage(browser, `http://${stage.address}/#/streams?stream=orders`, []);
  await page.getByRole('button', { name: 'Delete stream' }).click();
  await page.getByRole('dialog').locator('[type=submit]').click();
  await page.getByText('There are no streams').waitFor();
  assert.is(await client.deleteStream('orders').catch(({ code }) => code), 'NOT_FOUND');
});

testWithBrowser('a group is paused and resumed, and a lock is taken from its process', async () => {
  await using stage = await ConsoleStage.start({ console: 'write' });
  const { client } = stage;
  const stream = 'orders';
  await client.append('tea', { stream });
  const stop = new AbortController();
  await client.consume({ stream, signal: stop.signal }, () => stop.abort());
  const lock = await client.lock('bäckup');
  const faults: string[] = [];
  const page = await openPage(browser, `http://${stage.address}/#/streams?stream=orders`, faults);
  const confirm = async (name: string, then: string): Promise<void> => {
    await page.getByRole('main').getByRole('button', { name }).click();
    await page.getByRole('dialog').locator('[type=submit]').click();
    await page.getByRole('main').getByText(then, { exact: true }).waitFor();
  };
  await confirm('Pause', 'paused');
  assert.is((await client.groups({ stream }))[0]?.isPaused, true);
  await confirm('Resume', 'Pause');
  await page.getByRole('link', { name: 'Locks' }).first().click();
  await page.getByRole('link', { name: `${hostname()}:${process.pid}` }).waitFor();
  const told = once(lock.signal, 'abort');
  await confirm('Release', 'No lock is held, and nobody campaigns.');
  await told;
  await page.getByRole('link', { name: 'Timeline' }).first().click();
  await page.getByText('An operator asked to release the lock').waitFor();
  assert.equal(faults, []);
});

testWithBrowser('over TLS, a password signs in, and typed input outlasts the next sign-in', () =>
  withStage({ tls: true, console: 'write' }, async (stage) => {
    const faults: string[] = [];
    // The browser lacks the cluster's CA certificate.
    const options = { ignoreHTTPSErrors: true };
    const page = await openPage(browser, `https://${stage.address}/#/keys`, faults, options);
    const { agree, button, sees } = handsOn(page);
    const signIn = async (typed: string): Promise<void> => {
      await page.getByLabel('Password').fill(typed);
      await page.keyboard.press('Enter');
    };
    await signIn('guess');
    await sees('Wrong name or password');
    await signIn(password);
    await button('New key').click();
    await page.getByLabel('Name', { exact: true }).fill('secure');
    await stage.renewPassword('root');
    await signIn(password);
    await agree('Saved in revision');
    assert.is((await stage.operator.get('secure'))?.version, 1);
    await handsOn(page).open('fleet');
    await sees('No entities are hosted or stored');
    await button('Sign out').click();
    await sees('Authentication is on');
    assert.equal(faults, []);
  }),
);

testWithBrowser('through a proxy, a link signs in, and changes arrive', async () => {
  const secret = newSecretText();
  await using stage = await ConsoleStage.start({ secret, allowHost: ['console.localhost'] });
  const proxy = createServer((request, response) => {
    const headers = { ...request.headers, 'x-forwarded-for': '192.0.2.7' };
    const url = `http://${stage.address}${request.url}`;
    const passed = httpRequest(url, { method: request.method, headers }, (answer) => {
      answer.pipe(response.writeHead(answer.statusCode ?? 502, answer.headers));
    });
    request.pipe(passed.on('error', () => response.destroy()));
    response.on('close', () => passed.destroy());
  }).listen(0, '127.0.0.1');
  using _ = { [Symbol.dispose]: () => proxy.close().closeAllConnections() };
  await once(proxy, 'listening');
  const origin = `http://console.localhost:${(proxy.address() as AddressInfo).port}`;
  const faults: string[] = [];
  const page = await openPage(browser, origin, faults);
  const { open, sees } = handsOn(page);
  await sees('This cluster has a secret');
  await using client = await connect({ targets: [stage.address], secret });
  await page.goto(`${origin}/${new URL(await client.consoleLink()).hash}`);
  await sees('server1 leads');
  await open('keys');
  await sees('There are no keys');
  await client.put('behind the proxy', '');
  await sees('behind the proxy');
  assert.equal(faults, []);
});

soak('another page can neither read, write, frame nor rebind the console', async () => {
  await using stage = await ConsoleStage.start({ console: 'write' });
  const own = `http://${stage.address}`;
  const other = createServer((_, response) => {
    response.setHeader('content-type', 'text/html').end(`<iframe src="${own}/"></iframe>`);
  }).listen(0, '127.0.0.1');
  await new Promise((listening) => other.once('listening', listening));
  const faults: string[] = [];
  const { port } = other.address() as AddressInfo;
  const page = await openPage(browser, `http://evil.example:${port}/`, faults);
  other.close().closeAllConnections();
  assert.match(faults.join(), /frame-ancestors/);
  const body = JSON.stringify({ success: [{ put: { key: 'YQ==' } }] });
  const attempts = await page.evaluate(`Promise.allSettled([
    fetch('${own}/console/Subscribe'),
    fetch('${own}/console/Txn', { method: 'POST', body: '${body}', mode: 'no-cors' }),
    fetch('${own}/console/Txn', {
      method: 'POST', body: '${body}', headers: { 'content-type': 'application/json' } }),
  ]).then((all) => all.map(({ status }) => status))`);
  assert.equal(attempts, ['rejected', 'rejected', 'rejected']);
  assert.is((await stage.client.range({ prefix: '' })).count, 0);
  const rebound = await page.goto(`http://evil.example:${stage.address.split(':')[1]}/`);
  assert.is(rebound?.status(), 403);
});

soak('a link signs in once, and leaves no token in the address', async () => {
  const secret = newSecretText();
  await using stage = await ConsoleStage.start({ secret });
  await using client = await connect({ targets: [stage.address], secret });
  const link = await client.consoleLink();
  const faults: string[] = [];
  const page = await openPage(browser, `http://${stage.address}/`, faults);
  await page.getByText('This cluster has a secret').waitFor();
  assert.equal(await findingsOf(page), []);
  await page.goto(link);
  await page.getByText('server1 leads').waitFor();
  assert.is(page.url(), `http://${stage.address}/`);
  await page.reload();
  await page.getByRole('link', { name: 'Actions' }).click();
  await page.getByText('This console is read-only').waitFor();
  const thief = await openPage(browser, link, faults);
  await thief.getByText('This cluster has a secret').waitFor();
  await page.getByRole('button', { name: 'Sign out' }).click();
  await page.getByText('This cluster has a secret').waitFor();
  assert.equal(faults, []);
});

soak('an open page asks for a login when authentication is turned on', async () => {
  await using stage = await ConsoleStage.start();
  const faults: string[] = [];
  const page = await openPage(browser, `http://${stage.address}/`, faults);
  await page.getByText('server1 leads').waitFor();
  using _admin = await new AuthClient(stage.address).enable('ann');
  for (const [name, password, result] of [
    ['root', 'guess', 'wrong name or password'],
    ['ann', "ann's", 'does not have the role root'],
    ['root', "root's", 'server1 leads'],
  ] as const) {
    await page.getByLabel('User').fill(name);
    await page.getByLabel('Password').fill(password);
    await page.keyboard.press('Enter');
    await page.getByText(result).waitFor();
    assert.equal(await findingsOf(page), []);
  }
  assert.equal(faults, []);
});

soak('the console and the command read the exports of each other', async () => {
  await using stage = await ConsoleStage.start({ console: 'write' });
  const { client } = stage;
  const bytes = Uint8Array.of(0x61, 0x2f, 0xff, 0);
  const stored = async () => {
    const { keys } = await client.range({ prefix: 'a/' });
    return keys.map(({ key, value }) => [[...key], [...value]]);
  };
  await client.put(bytes, bytes);
  await client.put('a/ä', '\ufeff\n😀');
  const before = await stored();
  const faults: string[] = [];
  const page = await openPage(browser, `http://${stage.address}/#/keys`, faults);
  const submit = page.getByRole('dialog').locator('[type=submit]');
  await page.getByLabel('Select a/', { exact: true }).check();
  await page.getByRole('button', { name: 'Export…' }).click();
  const saving = page.waitForEvent('download');
  await submit.click();
  const file = await (await saving).path();
  await client.delete({ prefix: 'a/' });
  await runWith(client, ['import', file]);
  assert.equal(await stored(), before);
  await client.put('a/leased', '', { ttlMillis: 600_000 });
  await runWith(client, ['export', '-o', file, '--force']);
  await client.delete({ prefix: 'a/' });
  await page.locator('[type=file]').setInputFiles(file);
  await submit.click();
  await page.getByText('2 keys imported').first().waitFor();
  assert.equal([await stored(), faults], [before, []]);
  const buffer = Buffer.from('{"header":{},"kvs":[{"key":"YS9i"}],"count":1}');
  await page.locator('[type=file]').setInputFiles({ name: 'keys', mimeType: 'text/plain', buffer });
  await page.getByText('without --keys-only').waitFor();
});

test('responses without gzip share one copy of a file', () => {
  const file = { type: 'text/plain', gzip: gzipSync('content'), hash: '' };
  const sent = new Set<Uint8Array>();
  const response = { req: { headers: {} }, writeHead: () => {}, end: sent.add.bind(sent) };
  for (const _ of [1, 2]) sendFile(response as unknown as ServerResponse, file);
  assert.equal([...sent].map(String), ['content']);
});

test.run();
