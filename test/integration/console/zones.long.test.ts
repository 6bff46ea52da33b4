/**
 * Zones, read replicas and drains in a real Chromium. Large clusters are put into the page's
 * overview, so that they need no servers. With SCREENSHOTS=FOLDER it saves their pictures there.
 */

import { join } from 'node:path';
import type { Browser, Page } from 'playwright-core';
import * as assert from 'uvu/assert';
import { testWith } from '../../requirements.ts';
import { ConsoleStage } from '../../support/console/console-stage.ts';
import { browserProgram, findingsOf, openPage, startBrowser } from './browser.ts';

const test = testWith(browserProgram);

let browser: Browser;
test.before(async () => {
  browser = await startBrowser();
});
test.after(() => browser?.close());

const button = (page: Page, name: string) => page.getByRole('button', { name, exact: true });

async function confirm(page: Page, action: string, result: string): Promise<void> {
  await button(page, action).click();
  await page.getByRole('dialog').locator('[type=submit]').click();
  await page.getByText(result).first().waitFor();
}

test('the leader is drained and undrained, and a policy brings the leadership back', async () => {
  const start = (id: string, zone: string, more: object) =>
    ConsoleStage.start({ id, zone, hostId: id, console: 'write', stabilisation: 300, ...more });
  await using one = await start('one', 'a', { tags: { http: '8080', note: '<b>' } });
  await using _two = await start('two', 'b', { peers: [one.address] });
  await using _three = await start('three', 'c', { peers: [one.address] });
  const faults: string[] = [];
  const url = `http://${one.address}/#/`;
  const page = await openPage(browser, url, faults);
  const sees = (text: string | RegExp) => page.getByText(text).first().waitFor();
  await sees('The cluster survives the loss of any 1 server, or any 1 zone.');
  await sees('http=8080, note=<b>');
  await page.goto(`${url}actions`);
  await confirm(page, 'Drain one', 'is drained: it may stop');
  await confirm(page, 'Drain two', 'two cannot be drained now: only 1 of 3 voters would be left');
  await page.keyboard.press('Escape');
  await page.goto(`${url}cluster`);
  await sees('The next failure of a voter stops the cluster.');
  await sees(/leads, and waits: no standby is ready to replace one/);
  await page.goto(`${url}actions`);
  await confirm(page, 'Undrain one', 'is in service');
  await page.getByLabel(/^leader-zones.*in which the leader should be/).fill('a');
  await confirm(page, 'Change the policy…', 'The policy is set');
  await page.goto(`${url}timeline`);
  await sees('one drained by the operator');
  await sees(/one hands the leadership to \w+: one is drained/);
  await sees('hands the leadership to one: the policy prefers it');
  assert.equal(faults, []);
});

/** Opens a view with these members in its overview. The first one leads. */
async function pageWith(stage: ConsoleStage, view: string, members: object[]): Promise<Page> {
  const { status } = await stage.ask('get_overview');
  const [own] = status.members;
  status.members = members.map((member, at) => {
    return { ...own, name: `server${at + 1}`, member_id: Number(own.member_id) + at, ...member };
  });
  const page = await openPage(browser, 'about:blank', [], { reducedMotion: 'reduce' });
  await page.addInitScript(`JSON.parse = ((parse) => (text) => {
    const message = parse(text);
    Object.assign(message?.result?.get_overview ?? {}, { status: ${JSON.stringify(status)} });
    return message;
  })(JSON.parse)`);
  await page.goto(`http://${stage.address}/#/${view}`);
  await page.getByRole('rowheader', { name: 'server2' }).first().waitFor();
  return page;
}

const zones = ['eu-central-1a', 'eu-central-1b', 'eu-central-1c', 'us-east'];
const inZones = (members: object[]) => members.map((one, at) => ({ ...one, zone: zones[at % 4] }));
const voters = [{}, {}, {}, {}, {}];
const nine = inZones([
  ...[{}, {}, { drained: true }, { problem: 'crashing' }, {}],
  ...[{ role: 'standby' }, { role: 'learner', health: 'dead' }, { role: 'replica' }],
  { role: 'standby' },
]);
const replicas = Array.from({ length: 200 }, (_, at) => {
  return { role: 'replica', health: at === 4 || at === 8 ? 'dead' : 'alive' };
});

/** The texts of the picture that overlap another one, or leave its card. */
const misplaced = `(() => {
  const texts = [...document.querySelectorAll('.picture text')];
  const frame = document.querySelector('.card:has(.picture)').getBoundingClientRect();
  return texts.filter((text) => {
    const a = text.getBoundingClientRect();
    return a.left < frame.left || a.right > frame.right || texts.some((other) => {
      const b = other.getBoundingClientRect();
      return other !== text &&
        a.left < b.right && b.left < a.right && a.top < b.bottom && b.top < a.bottom;
    });
  }).map((text) => text.textContent);
})()`;

test('the picture groups servers by zone, and stays readable in large clusters', async () => {
  await using stage = await ConsoleStage.start();
  for (const [members, expected] of [
    [
      nine,
      'server1leader server5voter server9standby server2voter server6standby server3drained ' +
        'server7dead server4crashing server8replica',
    ],
    [
      inZones([...voters, ...replicas]),
      'server1leader server5voter 50 replicas50 alive server2voter 50 replicas2 dead ' +
        'server3voter 50 replicas50 alive server4voter 50 replicas50 alive',
    ],
  ] as const) {
    const page = await pageWith(stage, 'cluster', members);
    assert.equal(await page.locator('.zone text').allTextContents(), zones);
    assert.is((await page.locator('.server text').allTextContents()).join(' '), expected);
    for (const [colorScheme, width] of [
      ['light', 1280],
      ['dark', 1280],
      ['light', 360],
    ] as const) {
      await page.emulateMedia({ colorScheme });
      await page.setViewportSize({ width, height: 1100 });
      const [folder, file] = [process.env['SCREENSHOTS'], `${members.length}-${colorScheme}`];
      if (folder) await page.screenshot({ path: join(folder, `${file}-${width}.png`) });
      assert.equal(await page.evaluate(misplaced), [], `${file}-${width}`);
      assert.is(await page.evaluate('document.documentElement.scrollWidth'), width);
    }
    if (members === nine) assert.equal(await findingsOf(page), []);
    await page.close();
  }
});

test('only working voters may lead', async () => {
  await using stage = await ConsoleStage.start({ console: 'write' });
  const page = await pageWith(stage, 'actions', nine);
  const offered = page.getByRole('row').filter({ hasText: 'Make leader' }).getByRole('rowheader');
  assert.equal(await offered.allTextContents(), ['server2', 'server5']);
});

test.run();
