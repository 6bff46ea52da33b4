/**
 * A short pass through the console in Firefox, and one over TLS with a password.
 */

// time limit: 300 s

import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import type { Page } from 'playwright-core';
import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { testWith } from '../../requirements.ts';
import { password, withStage } from '../../support/access/stage.ts';
import { ConsoleStage } from '../../support/console/console-stage.ts';
import { browserProgram, handsOn, openPage, startBrowser } from './browser.ts';

import { Firefox, firefoxProgram } from './firefox.ts';

/** The views besides Cluster and Keys, each with a text that it shows after a change of a key. */
const views = {
  timeline: 'An operator asked to change a key',
  streams: 'Choose a stream',
  locks: 'No lock is held',
  load: 'p99',
  actions: 'dead-after',
  users: 'Add a role',
  top: 'Disconnect…',
  fleet: 'No running program owns shards',
};

/** Imports, searches, edits and deletes a key, and opens every other view. */
async function pass(page: Page): Promise<void> {
  const { agree, button, open, sees, upload } = handsOn(page);
  await sees(' leads');
  await open('keys');
  await button('Import…').waitFor();
  await upload('{"key":"ключ","value":"one"}\n');
  await agree('1 key imported');
  await page.getByRole('searchbox').fill('КЛЮЧ');
  await page.getByRole('link', { name: 'ключ' }).click();
  await button('Edit').click();
  await page.getByLabel('Value', { exact: true }).fill('two');
  await button('Review changes').click();
  await agree('Saved in revision');
  await page.locator('pre.text', { hasText: 'two' }).waitFor();
  await button('Delete').click();
  await agree('This key was deleted');
  for (const [view, text] of Object.entries(views)) {
    await open(view);
    await sees(text);
  }
}

testWith(firefoxProgram)('the console works in Firefox', async () => {
  await using stage = await ConsoleStage.start({ console: 'write' });
  await using browser = new Firefox();
  const sees = (text: string) => browser.find(`//body[contains(., "${text}")]`);
  const click = async (text: string) =>
    (await browser.find(`(//button[. = "${text}"][not(@disabled)])[last()]`)).click();
  const open = (view: string) => browser.open(`http://${stage.address}/#/${view}`);
  await open('cluster');
  await sees('server1 leads');
  await open('keys');
  const file = join(browser.directory, 'keys.jsonl');
  writeFileSync(file, '{"key":"ключ","value":"one"}\n');
  await sees('Import…');
  await (await browser.find('//input[@type = "file"]')).type(file);
  await click('Import');
  await sees('1 key imported');
  await (await browser.find('//input[@type = "search"]')).type('КЛЮЧ');
  await (await browser.find('//a[mark = "ключ"]')).click();
  await click('Edit');
  await (await browser.find('//textarea')).type(' more');
  await click('Review changes');
  await click('Save');
  await sees('Saved in revision');
  assert.match(String(Buffer.from((await stage.client.get('ключ'))!.value)), 'more');
  for (const [view, text] of Object.entries(views)) {
    await open(view);
    await sees(text);
  }
});

testWith(browserProgram)('it works over TLS, and nothing of a login outlasts the sign-out', () =>
  withStage({ tls: true, console: 'write' }, async ({ address }) => {
    await using browser = await startBrowser();
    const faults: string[] = [];
    // Chromium takes the certificates of authorities only from the account's own store.
    const page = await openPage(browser, `https://${address}/`, faults, {
      ignoreHTTPSErrors: true,
    });
    await page.getByLabel('Password').fill(password);
    await page.keyboard.press('Enter');
    await pass(page);
    const reading = page.waitForRequest('**/Search');
    await handsOn(page).open('keys?q=a');
    const request = await reading;
    const repeat = async () => (await page.request.fetch(request)).status();
    assert.is(await repeat(), 200);
    const ending = page.waitForResponse('**/SignOut');
    await handsOn(page).button('Sign out').click();
    await ending;
    assert.equal([await repeat(), faults], [401, []]);
  }),
);

test.run();
