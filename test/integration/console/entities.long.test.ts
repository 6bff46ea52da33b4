/**
 * The console in a real Chromium, beside a running shop: an order that hangs, one that throws and
 * a slow program are found and explained. The tests build on each other.
 */

import { setTimeout } from 'node:timers/promises';
import { test } from 'uvu';
import * as assert from 'uvu/assert';
import type { Client } from '../../../src/service/client/client.ts';
import { connect } from '../../../src/service/client/connect.ts';
import { findingsOf } from './browser.ts';
import { client, page, stage, visit } from './shared-page.ts';

const markup = '<img src=x onerror=alert(1)>';
let shop: Client;
let isPrinterBroken = true;
let loads = 0;

function hostOrders() {
  return shop.entities('orders', {
    load: () => ++loads,
    methods: {
      place(_, total: number, { storage }) {
        storage.put('total', total);
        storage.put('notes', new Map([[markup, 1n]]));
      },
      pack: () => setTimeout(1000),
      pay: () => new Promise<void>(() => {}),
      remind: (_, inMillis: number, { setAlarm }) => setAlarm(inMillis),
    },
    alarm: function printReminder(_, { storage }) {
      if (isPrinterBroken) throw new Error(`out of paper ${markup}`);
      storage.put('reminded', true);
    },
    onError: () => {},
  });
}

let orders: ReturnType<typeof hostOrders>;

test.after(() => shop?.close());

visit('a set leads to its entities, by prefix and in pages', async ({ lacks, open, row, sees }) => {
  shop = await connect({
    targets: [stage!.address],
    join: { label: 'shop', tags: { app: 'shop7' } },
  });
  orders = hostOrders();
  await orders.ready();
  const ids = Array.from({ length: 101 }, (_, at) => String(100 + at));
  await Promise.all([...ids, 'ä/1'].map((id) => orders.get(id).place(52)));
  await open('fleet?q=shop7');
  await row('1 program').getByRole('link', { name: 'orders' }).click();
  await page.getByRole('link', { name: 'Next entities' }).click();
  await sees(/^200$/);
  await page.getByLabel('Beginning of the id').fill('ä');
  await lacks(/^200$/);
  await page.getByRole('link', { name: 'ä/1' }).click();
  await row('total').getByText('52', { exact: true }).waitFor();
  await sees(`Map(1) { '${markup}' => 1n }`);
  await sees(String(shop.name));
});

visit('a mistyped set or id is named as such', async ({ open, sees }) => {
  await open('fleet?set=orders&id=nosuch');
  await sees('Nothing is stored under this id');
  await open('fleet?set=nope&id=bob');
  await sees(/here is no set "nope"/);
});

visit('Top names the slow program, and its slowest method', async ({ open, row }) => {
  await orders.get('100').pack();
  await open('top');
  await row('orders/pack')
    .getByRole('link', { name: String(shop.name) })
    .click();
  await row('1 program').waitFor();
});

visit('a method that hangs is shown with the calls behind it, and cancelled', async (hands) => {
  const { agree, button, open, sees } = hands;
  const paying = orders
    .get('117')
    .pay()
    .catch(({ code }) => code);
  const waiting = orders.get('117').place(53);
  await open('fleet?set=orders&id=117');
  await sees('The method pay has run for');
  await sees('Waiting calls: place (1)');
  await button('End method…').click();
  await agree('The method pay was ended');
  assert.is(await paying, 'HANDLER_FAILED');
  await waiting;
  const before = loads;
  await button('Reload…').click();
  await agree('The entity is unloaded');
  await orders.get('117').place(54);
  assert.is(loads, before + 1);
});

visit('an alarm that throws is found among the stuck, with its stack, and rung', async (hands) => {
  const { agree, button, open, row, sees } = hands;
  await orders.get('118').remind(0);
  await open('fleet');
  await page.getByRole('link', { name: 'Find stuck ones' }).click();
  await page.getByRole('link', { name: '118 its alarm fails' }).click();
  await page.locator('pre', { hasText: 'printReminder' }).waitFor();
  await sees(`out of paper ${markup}`);
  assert.equal([await findingsOf(page), await page.locator('main img').count()], [[], 0]);
  await page.setViewportSize({ width: 390, height: 800 });
  assert.is(await page.evaluate('document.documentElement.scrollWidth'), 390);
  await page.setViewportSize({ width: 1280, height: 860 });
  await button('Ring due…').click();
  await hands.dialog.getByRole('button', { name: 'Ring' }).click();
  await hands.dialog.getByText('out of paper').waitFor();
  await hands.dialog.getByRole('button', { name: 'Cancel' }).click();
  isPrinterBroken = false;
  await client.ringEntity('orders', '118', { due: true });
  await row('reminded').waitFor();
  await sees('A later run has succeeded');
  await button('Delete…').click();
  await agree('The entity is deleted');
  assert.is((await client.showEntity('orders', '118')).storage.size, 0);
  await orders.get('119').remind(86_400_000);
  await open('fleet?set=orders&id=119');
  await sees('It runs nothing');
  assert.ok(await button('Ring due…').isDisabled());
  await button('Ring all…').click();
  await agree('The alarm ran');
  await open('timeline');
  await sees('An operator asked to delete an entity of orders');
  await sees('An operator asked to run what is due at an entity of orders');
});

visit('without a host, what is stored is shown, and Keys decodes it and warns', async (hands) => {
  const { button, dialog, open, row, sees } = hands;
  await shop.close();
  await open('fleet');
  await row('no host runs').getByRole('link', { name: 'orders' }).click();
  await page.getByRole('link', { name: '100', exact: true }).click();
  await sees('No program owns the entity');
  assert.ok(await button('Delete…').isDisabled());
  await page.getByRole('link', { name: 'total' }).click();
  await page.locator('.value pre').getByText('52', { exact: true }).waitFor();
  await button('Edit').click();
  await page.getByLabel('Value in hex').fill('35');
  await button('Review changes').click();
  await dialog.getByText('+ 53').waitFor();
  await dialog.getByText('belongs to a set of entities').waitFor();
});

test.run();
