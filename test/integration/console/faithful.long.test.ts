/**
 * The console in a real Chromium must not rewrite the past, show something that exists as nothing,
 * or change what the user has entered. outage.long.test.ts has the cases that need several servers.
 */

import { hostname } from 'node:os';
import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { connect } from '../../../src/service/client/connect.ts';
import { client, holdBack, page, stage, stored, visit } from './shared-page.ts';

const value = () => page.getByLabel('Value', { exact: true });

async function paste(text: string): Promise<void> {
  await page.context().grantPermissions(['clipboard-read', 'clipboard-write']);
  await page.evaluate(`navigator.clipboard.writeText(${JSON.stringify(text)})`);
  await page.keyboard.press('ControlOrMeta+V');
}

visit("the timeline has an operator's actions in their order", async (hands) => {
  const { button, dialog, open, sees } = hands;
  await open('actions');
  for (const count of ['2', '4', '2']) {
    await page.getByLabel(/^catching-up/).fill(count);
    await button('Change the policy…').click();
    await dialog.locator('[type=submit]').click();
    await dialog.waitFor({ state: 'detached' });
  }
  await open('timeline?q=catching-up');
  await sees('An operator asked');
  const text = await page.locator('.events').innerText();
  assert.equal(text.match(/(?<=asked to set catching-up=)\d|times/g), ['2', '4', '2']);
});

visit('a search by a tag or a program hides no shards that it may own', async (hands) => {
  const { lacks, open, row, sees } = hands;
  const join = { label: 'mailer', tags: { role: 'mail' } };
  await using program = await connect({ targets: [stage!.address], join });
  program.shards('plain', { count: 4 }, async () => {});
  program.shards('named', { count: 4, value: String(program.name) }, async () => {});
  for (const search of ['role%3dmail', program.name]) {
    await open(`fleet?q=${search}`);
    await row(`${hostname()}:${process.pid}`).getByText('may be another program').waitFor();
    await row(String(program.name)).getByText('0–3').waitFor();
    await open('fleet?q=nobody');
    await sees('The search leaves out 2 sets');
    await lacks('0–3');
  }
});

visit('dead letters are found in a stream that groups have chosen, and share', async (hands) => {
  const [stream, stop] = ['bills', new AbortController()];
  for (const data of ['one', 'two']) await client.append(data, { stream });
  const consume = (group: string, failsUpTo: number) => {
    const options = { stream, group, deliveriesMax: 1, deadLetterStream: 'lost', onError() {} };
    return client.consume({ ...options, signal: stop.signal }, ({ seq }) => {
      if (seq <= failsUpTo) throw new Error('no paper');
    });
  };
  const consuming = [consume('printers', 2), consume('senders', 1)];
  await hands.open('streams?stream=bills');
  await hands.row('printers').getByRole('link', { name: '2', exact: true }).waitFor();
  await hands.row('senders').getByRole('link', { name: '1', exact: true }).click();
  await page.getByRole('heading', { name: 'lost' }).waitFor();
  stop.abort();
  await Promise.all(consuming);
});

visit('pasted text keeps its line ends, in a new key and in an edit', async (hands) => {
  const { agree, button } = hands;
  await button('New key').click();
  await page.getByLabel('Name', { exact: true }).fill('pasted');
  await value().focus();
  await paste('a\r\nb\r\n');
  await page.keyboard.type('c');
  await agree('Saved in revision');
  assert.is(await stored('pasted'), 'a\r\nb\r\nc');
  await button('Edit').click();
  await page.keyboard.press('ControlOrMeta+Home');
  await paste('x\ny\r');
  await page.keyboard.type('z');
  await button('Review changes').click();
  await hands.dialog.locator('[type=submit]').click();
  await button('Edit').waitFor();
  assert.is(await stored('pasted'), 'x\ny\rza\r\nb\r\nc');
});

visit('a field of the policy sets only its own setting', async ({ button, open, sees }) => {
  await open('actions');
  await page.getByLabel(/^lag-entries/).fill('500 least=1');
  await sees('Cannot read "lag-entries=500 least=1"');
  assert.ok(await button('Change the policy…').isDisabled());
  await page.getByLabel(/^lag-entries/).fill('500');
  await page.getByLabel(/^leader-servers/).fill('server1 , ');
  await sees('Cannot read "leader-servers=server1,"');
});

visit('a save that arrives without its answer is nobody else’s change', async (hands) => {
  const { agree, button, dialog, open, sees } = hands;
  /** Sends a change and cancels the wait. The returned function lets the server have it. */
  const sendLate = async (method: string, opener: string) => {
    const letPass = await holdBack(method);
    await button(opener).click();
    const sending = page.waitForRequest(`**/${method}`);
    await agree('Working…');
    const body = (await sending).postDataJSON();
    await button('Cancel').last().click();
    await dialog.waitFor({ state: 'detached' });
    letPass();
    return () => stage!.json(`/console/${method}`, body);
  };
  await open('actions');
  await page.getByLabel(/^stuck-after/).fill('600s');
  const setPolicy = await sendLate('SetPolicy', 'Change the policy…');
  await page.getByLabel(/^stuck-after/).fill('20m');
  await setPolicy();
  await button('Change the policy…').click();
  await agree('stuck-after=20m');
  await client.put('own', 'first');
  await open('keys?key=own');
  await button('Edit').click();
  await value().fill('second');
  const save = await sendLate('Txn', 'Review changes');
  await value().fill('third');
  await button('Review changes').click();
  await save();
  await agree('Saved in revision');
  await sees(/^third$/);
  assert.is((await client.get('own'))?.version, 3);
});

visit('an open record stays in its place while its stream grows', async (hands) => {
  const { button, open, sees } = hands;
  await client.append('the one', { stream: 'busy' });
  await open('streams?stream=busy');
  await button(/the one/).click();
  const placeOf = async () => (await page.locator('.value').boundingBox())?.y;
  const before = await placeOf();
  for (let n = 0; n < 60; n++) await client.append(`later ${n}`, { stream: 'busy' });
  await sees('1 to 61');
  await sees('Newer ones appear when you close this');
  assert.is(await placeOf(), before);
  await button(/the one/).click();
  await sees('later 59');
});

test.run();
