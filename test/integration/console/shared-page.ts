/**
 * One server and one page in Chromium, which the tests of a file share.
 */

import type { Browser, Page } from 'playwright-core';
import { test } from 'uvu';
import * as assert from 'uvu/assert';
import type { Client } from '../../../src/service/client/client.ts';
import { type Requirement, testWith } from '../../requirements.ts';
import { ConsoleStage } from '../../support/console/console-stage.ts';
import { browserProgram, handsOn, openPage, startBrowser } from './browser.ts';

const faults: string[] = [];
let browser: Browser | undefined;

/** The server of the page. */
export let stage: ConsoleStage | undefined;
/** A client of that server. */
export let client: Client;
/** The page. */
export let page: Page;

testWith(browserProgram).before(async () => {
  [browser, stage] = await Promise.all([startBrowser(), ConsoleStage.start({ console: 'write' })]);
  ({ client } = stage);
  page = await openPage(browser, `http://${stage.address}/`, faults);
  page.setDefaultTimeout(20_000);
});
test.after(async () => {
  await browser?.close();
  await stage?.[Symbol.asyncDispose]();
});

/** What a test uses the page with. */
export type Hands = ReturnType<typeof handsOn>;

/** A test that begins with a fresh page. */
export function visit(
  name: string,
  body: (hands: Hands) => Promise<void>,
  ...needs: Requirement[]
): void {
  testWith(browserProgram, ...needs)(name, async () => {
    await page.unrouteAll();
    await page.goto('about:blank');
    await page.goto(`http://${stage?.address}/#/keys`);
    await body(handsOn(page));
    assert.equal(faults.splice(0), []);
  });
}

/** The value of a key, as text. */
export const stored = async (key: string) => {
  const found = await client.get(key);
  return found && String(Buffer.from(found.value));
};

/** Holds the page's calls of a method back, until the returned function is called. */
export async function holdBack(method: string): Promise<() => void> {
  const { promise, resolve } = Promise.withResolvers<void>();
  await page.route(`**/${method}`, (route) => promise.then(() => route.continue()));
  return resolve;
}
