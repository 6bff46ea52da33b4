/**
 * Opens the console in a real Chromium. Whatever the browser reports as an error of a page, such as
 * an exception or a violation of its security policy, is collected.
 */

import { readFileSync } from 'node:fs';
import { createRequire } from 'node:module';
import type { AxeResults } from 'axe-core';
import { type Browser, type BrowserContextOptions, chromium, type Page } from 'playwright-core';
import { findPrograms, tool } from '../../requirements.ts';

const executablePath =
  process.env['CHROMIUM'] || ['chromium', 'chromium-browser'].flatMap(findPrograms)[0];

/** A program of that name may not run: it can be a stub that wants a snap, or lack a library. */
const canStart = await startBrowser().then(
  (browser) => browser.close().then(() => true),
  (error: Error) => {
    if (executablePath !== undefined) console.log(`${executablePath} fails: ${error.message}`);
    return false;
  },
);

/** On the PATH, or where CHROMIUM says. */
export const browserProgram = tool('a Chromium that runs', 'chromium', () => canStart);

/** Starts Chromium. @throws if it is not installed */
export async function startBrowser(args: readonly string[] = []): Promise<Browser> {
  if (executablePath === undefined)
    throw new Error('no Chromium: run bin/install-tools.sh chromium');
  return await chromium.launch({ executablePath, args: ['--no-proxy-server', ...args] });
}

/** Finds and uses the parts of a page by what they say. */
export function handsOn(page: Page) {
  const dialog = page.getByRole('dialog');
  const sees = (text: string | RegExp) => page.getByText(text).first().waitFor();
  return {
    dialog,
    sees,
    lacks: (text: string | RegExp) => page.getByText(text).first().waitFor({ state: 'detached' }),
    button: (name: string | RegExp) => page.getByRole('button', { name, exact: true }),
    row: (text: string) => page.getByRole('row').filter({ hasText: text }),
    /** Opens a view, such as `keys?key=a`, without loading the page again. */
    open: (view: string) => page.evaluate(`location.hash = ${JSON.stringify(`#/${view}`)}`),
    /** Agrees to the open dialog, and waits for a text. */
    async agree(result: string | RegExp): Promise<void> {
      await dialog.locator('[type=submit]').click();
      await sees(result);
    },
    /** Chooses a file to import. */
    upload: (text: string) =>
      page.locator('[type=file]').setInputFiles({
        name: 'keys.jsonl',
        mimeType: 'application/json',
        buffer: Buffer.from(text),
      }),
  };
}

/** Opens a page in a profile of its own. @param faults gets its errors */
export async function openPage(
  browser: Browser,
  url: string,
  faults: string[],
  options: BrowserContextOptions = {},
): Promise<Page> {
  const context = await browser.newContext({ viewport: { width: 1280, height: 860 }, ...options });
  const page = await context.newPage();
  page.setDefaultTimeout(60_000);
  page.on('pageerror', (error) => faults.push(error.stack ?? error.message));
  page.on('console', (message) => {
    // The page itself shows a request that was rejected.
    const isFault = message.type() === 'error' && !message.text().startsWith('Failed to load');
    if (isFault) faults.push(message.text());
  });
  await page.goto(url);
  return page;
}

/** What axe finds on a page, one line each. */
export async function findingsOf(page: Page): Promise<readonly string[]> {
  if (await page.evaluate('typeof axe === "undefined"')) {
    const source = readFileSync(createRequire(import.meta.url).resolve('axe-core/axe.min.js'));
    await page.evaluate(String(source));
  }
  // With `preload`, axe would fetch the style sheet.
  const { violations } = await page.evaluate<AxeResults>('axe.run({ preload: false })');
  return violations.flatMap(({ id, nodes }) => {
    return nodes.map(({ html, failureSummary }) => `${id}: ${html}: ${failureSummary}`);
  });
}
