/**
 * Every view and action of the console in a real Chromium, on five servers while servers fail. The
 * tests build on each other, like the visit of an operator.
 */

// Left to the soak, because five servers and a browser take a minute; page.long.test.ts is its
// sample.
// time limit: 900 s

import * as fs from 'node:fs';
import { join } from 'node:path';
import type { Browser, Page } from 'playwright-core';
import * as assert from 'uvu/assert';
import type { Client } from '../../../src/service/client/client.ts';
import { testWith } from '../../requirements.ts';
import { quorate } from '../../support/process/commands.ts';
import { Servers } from '../../support/process/servers.ts';
import { useShortTimeouts } from '../../support/server/election-timeouts.ts';
import { ZkClient } from '../../support/zookeeper/zk-client.ts';
import { browserProgram, findingsOf, handsOn, openPage, startBrowser } from './browser.ts';
import { addSampleData, checkoutVersions } from './sample-data.ts';

useShortTimeouts();

const test = testWith(browserProgram);

const servers = new Servers(['--console', 'write', '--stabilisation', '300']);
const faults: string[] = [];
let browser: Browser | null = null;
let client: Client;
let page: Page;
let url = '';

test.before(async () => {
  browser = await startBrowser();
  for (let n = 1; n <= 5; n++) await servers.add(`server${n}`);
  await servers.untilVoters(5);
  client = await servers.client({ timeoutMillis: 60_000 });
  await addSampleData(client);
  await client.setPolicy('dead-after=5m');
  const link = await quorate(['console', '-t', servers.byName('server2').address]);
  url = link.out.trim();
  assert.is(url, `http://${servers.byName('server2').address}/`, link.err);
  page = await openPage(browser, url, faults);
});

test.after(async () => {
  await browser?.close();
  await servers.stopAll();
});

/** A test that begins at a view, and after which neither the browser nor axe has a complaint. */
function visit(name: string, view: string, body: () => Promise<void>): void {
  test(name, async () => {
    await page.keyboard.press('Escape');
    await page.goto(`${url}#/${view}`);
    await body();
    assert.equal([...faults.splice(0), ...(await findingsOf(page))], []);
  });
}

const sees = (text: string | RegExp) => handsOn(page).sees(text);
const button = (name: string | RegExp) => handsOn(page).button(name);
const row = (text: string) => handsOn(page).row(text);
const stored = async (key: string) => String(Buffer.from((await client.get(key))!.value));

/** Agrees to the open dialog, which must explain this. */
async function confirm(explanation: string | RegExp, result: string | RegExp): Promise<void> {
  const dialog = page.getByRole('dialog');
  await dialog.getByText(explanation).first().waitFor();
  assert.equal(await findingsOf(page), []);
  await dialog.locator('[type=submit]').click();
  await sees(result);
}

async function search(text: string): Promise<void> {
  await page.getByRole('searchbox').fill(text);
}

visit('Actions: the leadership goes to the chosen server', 'actions', async () => {
  if ((await servers.leader()).name === 'server4') await client.transferLeader('server1');
  await button('Make leader: server4').click();
  await confirm('brings server4 up to date', /server4 .*lead/);
  await row('server4').getByText('leader', { exact: true }).waitFor();
  assert.is((await servers.leader()).name, 'server4');
});

visit('Cluster: it shows a failure, and who has noticed it', 'cluster', async () => {
  await sees('The cluster survives the loss of any 2 servers,');
  await row('server3').getByText('0 entries').waitFor();
  await row('server3').getByText(/\d+ %/).waitFor();
  await servers.byName('server4').kill();
  await sees('The cluster survives the loss of any 1 server,');
  await sees('server4 does not answer: start it');
  await row('dead')
    .getByText(/suspected by server/)
    .waitFor();
  await page.getByRole('img', { name: /server4: voter, dead/ }).waitFor();
});

visit('Timeline: it has the past with reasons, also in a new page', 'timeline', async () => {
  await page.reload();
  await sees(/The (connection to the )?former leader server4/);
  await sees('server5 joined');
  await button('Problems').click();
  await page.getByText('server5 joined').waitFor({ state: 'detached' });
  await sees('server4 has failed');
});

visit('Keys: the tree opens by keyboard, and values have their format', 'keys', async () => {
  await button('certificates/').focus();
  for (const key of ['ArrowDown', 'ArrowRight']) await page.keyboard.press(key);
  await page.getByRole('link', { name: 'gateway' }).waitFor();
  for (const key of ['ArrowDown', 'Enter']) await page.keyboard.press(key);
  await page.locator('.token-name', { hasText: '"replicas"' }).waitFor();
  await page.getByRole('link', { name: 'gateway' }).click();
  await page.locator('.token-comment', { hasText: '# The public entry' }).waitFor();
  await button('users/').click();
  for (const last of ['1399', '1449']) {
    await button('Show more').click();
    await page.getByRole('link', { name: last }).waitFor();
  }
  await button('users/').click();
  await page.goto(`${url}#/keys?key=services/api/10.0.0.4`);
  await sees(/min of 60 min left/);
  await page.goto(`${url}#/keys?key=certificates/root.der`);
  await sees('30 82 03 ff 00 0d');
  await button('Edit').click();
  await page.getByLabel('Value in hex').fill('00 ff 0d');
  await button('Review changes').click();
  await confirm('00 ff 0d', 'Saved in revision');
  assert.equal([...(await client.get('certificates/root.der'))!.value], [0, 255, 13]);
});

visit('Keys: an edit notices a concurrent change', 'keys?key=config/flags/dark-mode', async () => {
  const key = 'config/flags/dark-mode';
  await page.locator('pre', { hasText: /^on$/ }).waitFor();
  await button('Edit').click();
  await page.getByLabel('Value', { exact: true }).fill('öff');
  await button('Review changes').click();
  await client.put(key, 'theirs');
  await confirm('− on', 'someone has changed it meanwhile');
  assert.is(await stored(key), 'theirs');
  await page.keyboard.press('Escape');
  await sees('Someone has changed this key');
  await button('Edit their version').click();
  await page.getByLabel('Value', { exact: true }).fill('öff');
  await button('Review changes').click();
  await confirm('− theirs', 'Saved in revision');
  await page.locator('pre.text', { hasText: 'öff' }).waitFor();
  assert.is(await stored(key), 'öff');
});

visit('Keys: a key is created, deleted and restored', 'keys?key=config/checkout', async () => {
  await page.locator('.token-name', { hasText: '"replicas"' }).waitFor();
  await button('Delete').click();
  await confirm('You can restore it', 'This key was deleted.');
  await button(/^Revision \d+/)
    .last()
    .click();
  await button('Restore this version').click();
  await confirm('"timeoutMs": 2000', /Writes/);
  assert.is(await stored('config/checkout'), checkoutVersions[0]);
  await button('New key').click();
  await page.getByLabel('Name', { exact: true }).fill('config/a b&c=ü');
  await page.getByRole('textbox', { name: 'Value' }).fill('fresh');
  await confirm('nothing is written', /^fresh$/);
  await page.reload();
  await sees(/^fresh$/);
  assert.is(await stored('config/a b&c=ü'), 'fresh');
});

visit('Keys: many are found, copied, exported, deleted and imported', 'keys', async () => {
  const count = async (prefix: string) => (await client.range({ prefix })).count;
  await search('PREMIUM');
  await sees('9 results');
  await button('Select all').click();
  await button('Copy…').click();
  await page.getByLabel('Replace users/ by').fill('premium/');
  await confirm('premium/1007', '9 keys copied');
  assert.is(await count('premium/'), 9);
  await search('');
  await page.getByLabel('Select users/', { exact: true }).check();
  await button('Export…').click();
  const saving = page.waitForEvent('download');
  await confirm('442 more', '450 keys exported');
  const file = await (await saving).path();
  await page.getByLabel('Select users/', { exact: true }).check();
  await button('Delete…').click();
  // A second server fails in between. It may be the leader.
  await servers.byName('server1').kill();
  await confirm('442 more', '450 keys deleted');
  assert.is(await count('users/'), 0);
  await page.locator('[type=file]').setInputFiles(file);
  await confirm('442 more', '450 keys imported');
  assert.equal([await count('users/'), await stored('users/1007')], [450, '{"plan":"Premium"}']);
});

visit('Keys: znodes appear in the same way', 'keys', async () => {
  const zk = await ZkClient.connect(servers.byName('server3').address);
  await zk.call({ op: 'create', path: '/brokers' });
  await zk.call({ op: 'create', path: '/brokers/7', data: '{"port":9092}', flags: 1 });
  await button('Znodes').click();
  await button('Children of brokers').click();
  await page.getByRole('link', { name: '7', exact: true }).click();
  await sees('ephemeral');
  await zk.call({ op: 'setData', path: '/brokers/7', data: '{"port":9093}' });
  await page.locator('.token-literal', { hasText: '9093' }).waitFor();
  await button('Edit').click();
  await page.getByLabel('Value', { exact: true }).fill('edited');
  await button('Review changes').click();
  await confirm('9093', 'Saved with zxid');
  await button('New znode').click();
  await page.getByLabel('Name', { exact: true }).fill('/brokers/8');
  await confirm('ACL of its parent', 'persistent');
  await page.getByLabel('Select /brokers/', { exact: true }).check();
  await button('Export…').click();
  const saving = page.waitForEvent('download');
  await confirm('/brokers/8', '3 znodes exported');
  await page.getByLabel('Select /brokers/', { exact: true }).check();
  await button('Delete…').click();
  await confirm('/brokers/8', '3 znodes deleted');
  await page.locator('[type=file]').setInputFiles(await (await saving).path());
  await confirm('/brokers/8', '2 znodes imported, skipped 1 ephemeral znode');
  await page.getByRole('link', { name: '8', exact: true }).waitFor();
  zk.close();
});

visit('Streams: it follows the end, and jumps to a number and a time', 'streams', async () => {
  await page.getByRole('link', { name: 'orders' }).click();
  await sees('"order":5120');
  const time = Math.ceil(Date.now() / 1000) * 1000;
  await new Promise((later) => setTimeout(later, time - Date.now() + 200));
  await client.append('the newest', { stream: 'orders' });
  await sees('the newest');
  await page.getByLabel('Sequence number').fill('7');
  await button('Jump').click();
  await page.locator('.history li:first-child', { hasText: '"order":5007' }).waitFor();
  const local = new Date(time).toLocaleString('sv').replace(' ', 'T').replace(/:00$/, '');
  await page.getByLabel('Time', { exact: true }).fill(local);
  await button('Jump').click();
  await page.locator('.history li:only-child', { hasText: 'the newest' }).waitFor();
});

visit('Locks: it shows who holds and who waits, as that changes', 'locks', async () => {
  await row('worker-2').getByText('waits').waitFor();
  await row('nightly-report').getByText('holds').waitFor();
  const first = await client.elect('turn', 'ann', { ttlMillis: 60_000 });
  const second = client.elect('turn', 'bob', { ttlMillis: 60_000 });
  await row('bob').getByText('waits').waitFor();
  await first.resign();
  await second;
  await row('bob').getByText('leads').waitFor();
  await row('services/api/10.0.0.5').getByText('of 60 min').waitFor();
});

visit('Load: it plots the past', 'load?minutes=60', async () => {
  await page.locator('canvas').nth(3).waitFor();
  await page.locator('.u-value', { hasText: 'KiB' }).waitFor();
});

visit('Cluster: without a majority it says whom it waits for', 'cluster', async () => {
  await sees('The next failure of a voter stops the cluster.');
  await servers.byName('server3').kill();
  await sees(/No majority of the voters answers: start .*server3.*force-new-cluster/);
  await sees(/server2 waits for .*server3/);
  await servers.start(servers.byName('server3'));
  await servers.start(servers.byName('server1'));
  await sees('The cluster survives the loss of any 1 server,');
});

visit('Actions: a standby replaces a dead voter, and a server is removed', 'actions', async () => {
  await servers.add('server6');
  await button('Replace server4').click();
  await confirm('server6 takes its vote', /server4 .*removed/);
  await servers.untilVoters(5);
  await button('Remove server5').click();
  await confirm(/has 3 voters .* tolerates 1 failure/, /server5 .*removed/);
  // A removal has two steps, and a server may not have heard of the second one yet.
  await servers.until('four members', ({ members }) => {
    return String(members.map(({ name }) => name).sort()) === 'server1,server2,server3,server6';
  });
  await servers.untilVoters(3);
});

visit('Actions: the policy changes, and a backup is saved', 'actions', async () => {
  await page.getByLabel(/^voters/).fill('4');
  await button('Change the policy…').click();
  await confirm('changes from 5 to 4', /odd|1, 3, 5/);
  await page.getByRole('dialog').getByRole('alert').waitFor();
  await page.keyboard.press('Escape');
  await page.getByLabel(/^voters/).fill('3');
  await button('Change the policy…').click();
  await confirm('changes from 5 to 3', 'The policy is set');
  assert.is((await client.policy()).words.find(({ name }) => name === 'voters')?.value, '3');
  await button('Download a backup…').click();
  const saving = page.waitForEvent('download');
  await confirm('is not encrypted', 'The backup is verified');
  const [download, file] = [await saving, join(servers.directory, 'saved.backup')];
  await download.saveAs(file);
  assert.ok(fs.statSync(file).size > 10_000);
  const verified = await quorate(['snapshot', 'verify', file], { millis: 60_000 });
  assert.is(verified.code, 0, verified.err);
  assert.is((await fetch(download.url())).status, 404, 'its path works once');
});

visit('all views fit a phone, and have no findings in the dark theme', 'cluster', async () => {
  await button('Use the dark theme').click();
  await page.setViewportSize({ width: 360, height: 740 });
  for (const [view, text] of Object.entries({
    cluster: 'server6',
    timeline: 'server4 is no longer a member',
    'keys?key=config/checkout': '"replicas"',
    'streams?stream=orders': 'the newest',
    locks: 'worker-2',
    load: 'p99',
    actions: 'dead-after',
    users: 'checkout',
    top: 'Disconnect…',
    fleet: 'server6',
  })) {
    await page.goto(`${url}#/${view}`);
    await page.locator('main').getByText(text).filter({ visible: true }).first().waitFor();
    assert.is(await page.evaluate('document.documentElement.scrollWidth'), 360, view);
    assert.equal(await findingsOf(page), [], view);
  }
});

visit('when its server fails, the page names others, and comes back', 'cluster', async () => {
  await sees('The cluster survives');
  await servers.byName('server2').kill();
  await page.getByRole('alert').getByRole('link', { name: 'server3' }).waitFor();
  await servers.start(servers.byName('server2'));
  await page.getByText('keeps trying').waitFor({ state: 'detached' });
  await page.getByRole('link', { name: 'Timeline' }).first().click();
  await sees('server4 is no longer a member');
});

test.run();
