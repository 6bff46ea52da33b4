/**
 * Takes the pictures of the console for the documentation, from a real cluster in which the leader
 * has just been killed. With a directory as its argument it takes every view there instead, in both
 * themes and on a phone, with long names and many keys, for those who change the design.
 *
 * Usage: make build && node test/integration/console/screenshots.ts [FOLDER]
 */

import { join } from 'node:path';
import { setTimeout as pause } from 'node:timers/promises';
import type { Page } from 'playwright-core';
import { Servers } from '../../support/process/servers.ts';
import { openPage, startBrowser } from './browser.ts';
import { addLargeData, addSampleData, longName } from './sample-data.ts';

const [directory] = process.argv.slice(2);
const browser = await startBrowser();
const servers = new Servers(['--console', 'write', '--stabilisation', '1000']);

/** Each view with its address, and what must be done and be there before the picture. */
const views: Readonly<Record<string, readonly [string, (page: Page) => Promise<unknown>]>> = {
  cluster: [
    'cluster',
    async (page) => {
      await page.getByText('has failed').waitFor();
      await page.getByText('can vote instead').waitFor();
    },
  ],
  keys: [
    'keys?key=config/checkout',
    async (page) => {
      await page.getByRole('button', { name: /Revision.*current/ }).click();
      await page.locator('del').first().waitFor();
    },
  ],
  far: [
    `keys?key=${longName}/${longName}-25000`,
    (page) => page.locator('.line.current').waitFor({ state: 'attached' }),
  ],
  search: ['keys?q=%d0%bf%d1%80', (page) => page.getByText('Type more').waitFor()],
  timeline: ['timeline', (page) => page.getByText('has failed').waitFor()],
  streams: ['streams?stream=orders', (page) => page.getByText('"order":5120').waitFor()],
  locks: ['locks', (page) => page.getByText('worker-2').first().waitFor()],
  fleet: ['fleet?key=cart-7', (page) => page.getByText('belongs to shard').first().waitFor()],
  load: ['load', (page) => page.locator('canvas').first().waitFor()],
  top: ['top', (page) => page.getByText('Main client').waitFor()],
  actions: ['actions', (page) => page.getByText('dead-after').waitFor()],
  users: ['users', (page) => page.getByText('orders').first().waitFor()],
  grant: [
    'users',
    (page) => page.getByRole('button', { name: 'Grant a permission' }).first().click(),
  ],
};

const viewport = { width: 1280, height: 1090 };
const looks = {
  light: { viewport, colorScheme: 'light' },
  dark: { viewport, colorScheme: 'dark' },
  phone: { viewport: { width: 390, height: 1500 }, isMobile: true },
} as const;

try {
  for (const [at, zone] of [...'abcabc'].entries()) {
    const isLong = directory !== undefined && at === 2;
    const name = isLong ? longName : `server${at + 1}`;
    const tags = isLong ? ['--tags', `service=${longName},rack=7`] : [];
    await servers.add(name, { flags: ['--zone', zone, '--host-id', name, ...tags] });
  }
  await servers.untilVoters(5);
  const client = await servers.client({ only: servers.byName('server2') });
  await addSampleData(client);
  if (directory !== undefined) await addLargeData(client);
  // Something to plot.
  for (let tenth = 0; tenth < (directory === undefined ? 0 : 200); tenth++) {
    await Promise.all([client.put('counter', `${tenth}`), client.get('counter'), pause(100)]);
  }
  await client.setPolicy('dead-after=5m');
  await client.transferLeader('server4');
  await servers.byName('server4').kill();
  const wanted = directory === undefined ? { light: ['cluster'], dark: ['keys'] } : null;
  for (const [look, options] of Object.entries(looks)) {
    const names = wanted === null ? Object.keys(views) : (wanted[look as 'light'] ?? []);
    const faults: string[] = [];
    const url = `http://${servers.byName('server2').address}/`;
    const page = await openPage(browser, url, faults, { ...options, reducedMotion: 'reduce' });
    for (const name of names) {
      const [address, ready] = views[name]!;
      await page.goto(`${url}#/${address}`);
      await ready(page);
      const path = directory ? join(directory, `${name}-${look}.png`) : `docs/console-${name}.png`;
      await page.screenshot({ path });
      console.log(path);
    }
    await page.close();
    if (faults.length > 0) throw new Error(faults.join('\n'));
  }
} finally {
  await browser.close();
  await servers.stopAll();
}
