/**
 * The console in a real Chromium while its servers hang, restart and lose their majority. It must
 * stay usable, and say only what is true. The tests build on each other.
 */

// time limit: 500 s

import { randomBytes } from 'node:crypto';
import { statSync } from 'node:fs';
import type { Browser, Page } from 'playwright-core';
import * as assert from 'uvu/assert';
import { newSecretText } from '../../../src/core/transport/network/network-secret.ts';
import type { Client } from '../../../src/service/client/client.ts';
import { testWith } from '../../requirements.ts';
import { Servers } from '../../support/process/servers.ts';
import { useShortTimeouts } from '../../support/server/election-timeouts.ts';
import { browserProgram, findingsOf, handsOn, openPage, startBrowser } from './browser.ts';

useShortTimeouts();

const test = testWith(browserProgram);

const servers = new Servers(['--console', 'write', '--stabilisation', '300'], newSecretText());
const faults: string[] = [];
let browser: Browser | undefined;
let client: Client;
let page: Page;
let hands: ReturnType<typeof handsOn>;

/** The server of the page. */
const own = () => servers.byName('server2');

async function link(): Promise<string> {
  await using here = await servers.client({ only: own() });
  return await here.consoleLink();
}

test.before(async () => {
  browser = await startBrowser();
  for (let n = 1; n <= 4; n++) {
    await servers.add(`server${n}`, { flags: ['--tags', 'rack=r7'] });
    if (n === 3) await servers.untilVoters(3);
  }
  await servers.untilStandby();
  client = await servers.client({ timeoutMillis: 60_000 });
  await client.setPolicy('dead-after=5m');
  await client.put('old', 'hidden value');
  page = await openPage(browser, await link(), faults);
  hands = handsOn(page);
});

test.after.each(() => assert.equal(faults.splice(0), []));

test.after(async () => {
  await browser?.close();
  await servers.stopAll();
});

test('a server without the secret is shown as waiting', async () => {
  const stranger = await servers.place('newcomer');
  const environment = { XDG_CONFIG_HOME: servers.directory, XDG_STATE_HOME: servers.directory };
  await stranger.start({ peers: [servers.byName('server3').address], environment });
  await hands.row('newcomer').getByText(stranger.address).waitFor();
  await hands.sees('rack=r7');
  assert.equal(await findingsOf(page), []);
  await stranger.kill();
  servers.all.pop();
});

test('a removal is predicted by the planner, also just after an election', async () => {
  const { button, open, sees } = hands;
  await client.transferLeader('server1');
  await client.setPolicy('stabilisation=5m');
  await client.transferLeader('server3');
  await open('actions');
  await button('Replace server1').click();
  await sees('server4 takes its vote in the same step. Afterwards the cluster has 3 voters');
  await client.drain('server4');
  await sees('The leader would reject this: 2 of 3 voters would remain');
  assert.ok(await button('Remove').isDisabled());
  await button('Cancel').click();
  await open('cluster');
  await sees('Degraded, writes work: server4 is drained.');
  await sees('run "quorate members undrain server4"');
});

test('the timeline tells a transfer from a leader that froze', async () => {
  await hands.open('timeline');
  await hands.sees('The former leader server1 handed over.');
  servers.byName('server3').signal('SIGSTOP');
  try {
    await hands.sees(/server3 fell silent|former leader server3 was lost/);
  } finally {
    servers.byName('server3').signal('SIGCONT');
  }
  assert.is(await page.getByText('server3 handed over').count(), 0);
});

test('after a restart, old writes have no time, and the load has a gap', async () => {
  await own().kill();
  await servers.start(own());
  await page.goto(await link());
  await hands.open('load');
  await hands.sees(/more load than is shown.*server2 has restarted/);
  assert.is(await page.getByText(/server[14] has restarted/).count(), 0);
  await hands.open('fleet');
  await hands.sees('No entities are hosted or stored');
  await hands.open('keys?key=old');
  await hands.sees('time unknown');
});

test('a reload during a backup does not block the next, of 50 MiB without a majority', async () => {
  const { agree, button, open, sees } = hands;
  for (let n = 0; n < 100; n++) await client.put(`large/${n}`, randomBytes(512 * 1024));
  await client.lock('nightly', { ttlMillis: 600_000 });
  await open('locks');
  await hands.row('nightly').getByText('holds').waitFor();
  await open('actions');
  await button('Download a backup…').click();
  await agree('Working…');
  await page.reload();
  for (const name of ['server1', 'server3']) await servers.byName(name).kill();
  await button('Download a backup…').click();
  await sees('only this server’s copy can be saved');
  await page.getByLabel('Take this server’s copy').uncheck();
  await agree('This server’s copy needs no leader');
  await page.getByLabel('Take this server’s copy').check();
  const saving = page.waitForEvent('download');
  await agree('The backup is verified');
  assert.ok(statSync(await (await saving).path()).size > 50 * 1024 * 1024);
});

test('without a majority, no lock is shown as held, and the banner stays in view', async () => {
  await hands.open('locks');
  await hands.row('nightly').getByText('may have lost it').waitFor();
  await hands.sees('may have ended');
  await hands.open('timeline');
  await page.locator('.events li').last().scrollIntoViewIfNeeded();
  const box = await page.getByText('so its data may be out of date').boundingBox();
  assert.ok((await page.evaluate<number>('scrollY')) > 100 && box !== null && box.y >= 0);
  assert.not.match(await page.locator('.events').innerText(), /waits for \d+ of|[{}]|\.\.\s/);
});

test('when the server hangs, an action ends, and a sign-out clears every window', async () => {
  const { agree, button, dialog, open, sees } = hands;
  const second = await page.context().newPage();
  const used = await link();
  await second.goto(used);
  await handsOn(second).button('Sign out').waitFor();
  const ticket = await second.evaluate<string>('localStorage.getItem("session")');
  await open('keys?key=old');
  await sees('hidden value');
  own().signal('SIGSTOP');
  try {
    await button('Delete').click();
    await agree('did not answer in time. The change may have been made');
    await agree('Working…');
    await button('Cancel').click();
    await dialog.waitFor({ state: 'detached' });
    await sees('It was cancelled. The change may have been made');
    await open('cluster');
    await sees('The state of the cluster is unknown');
    await sees('last known: alive');
    await handsOn(second).button('Sign out').click();
    for (const one of [page, second]) {
      await handsOn(one).sees('You are signed out.');
      assert.not.match(String(await one.locator('body').textContent()), /hidden value|server2/);
    }
    assert.is(await page.evaluate('localStorage.getItem("session")'), null);
  } finally {
    own().signal('SIGCONT');
  }
  await sees('This cluster has a secret');
  await page.goto(used);
  await sees('This link was used already');
  const headers = { 'content-type': 'application/json', 'x-console-session': ticket };
  const request = { method: 'POST', headers, body: '{"stale":true}' };
  assert.is((await fetch(`http://${own().address}/console/Search`, request)).status, 401);
});

test('an outage stays in the timeline after its end, though its witness restarted', async () => {
  const { open, sees } = hands;
  await servers.byName('server4').kill();
  await own().kill();
  await servers.start(own());
  await page.goto(await link());
  await open('timeline');
  await sees('voters reachable: no writes until');
  await servers.start(servers.byName('server1'));
  await sees('server2 has found a leader');
  await sees(/server\d is the leader/);
  await sees(/server2 has not found a leader since its start.*no writes until/);
});

test('the load names a member that was removed', async () => {
  await hands.open('load');
  await hands.sees('server4 does not answer');
  await client.removeMember('server4');
  await hands.sees('server4 was removed');
});

test.run();
