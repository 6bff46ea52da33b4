/**
 * The console in a real Chromium must not damage data, lose what was typed, or fail on large and
 * foreign data. The tests share one server and one page.
 */

// time limit: 400 s

import { mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { connect } from '../../../src/service/client/connect.ts';
import { changeAuth } from '../../support/client/auth-changes.ts';
import { etcd, etcdctl, RealEtcd } from '../../support/etcd/real-etcd.ts';
import { ZkClient } from '../../support/zookeeper/zk-client.ts';
import { findingsOf } from './browser.ts';
import { client, type Hands, holdBack, page, stage, stored, visit } from './shared-page.ts';

const count = async (prefix: string) => (await client.range({ prefix })).count;
const names = (prefix: string, length: number) =>
  Array.from({ length }, (_, at) => `${prefix}${1000 + at}`);
const lines = (keys: readonly string[], value = 'new') =>
  keys.map((key) => `${JSON.stringify({ key, value })}\n`).join('');
const tick = (name: string) => page.getByLabel(`Select ${name}`, { exact: true }).check();
const value = () => page.getByLabel('Value', { exact: true });

async function exported({ button, agree }: Hands, directory: string): Promise<string> {
  await tick(directory);
  await button('Export…').click();
  const saving = page.waitForEvent('download');
  await agree('exported');
  return readFileSync(await (await saving).path(), 'utf8');
}

visit('a key with a lease comes back by no import, copy or restore', async (hands) => {
  const { agree, button, open, sees, upload } = hands;
  const lock = await client.lock('backup');
  const [held] = (await client.range({ prefix: 'lock/' })).keys;
  await client.put('lock/note', 'plain');
  const file = await exported(hands, 'lock/');
  await tick('lock/');
  await button('Copy…').click();
  await page.getByLabel('Replace lock/ by').fill('copy/');
  await agree('1 key copied, skipped 1 key with a lease');
  await lock.release();
  await client.delete('lock/note');
  await upload(file);
  await agree('1 key imported, skipped 1 key with a lease');
  await open(`keys?key=${Buffer.from(held!.key)}`);
  await button(/^Revision/)
    .last()
    .click();
  await sees('it cannot be restored');
  const left = [await count('lock/'), await count('copy/')];
  assert.equal([...left, await button('Restore this version').count()], [1, 1, 0]);
});

visit('an ephemeral znode is not imported, and an existing one is skipped', async (hands) => {
  const zk = await ZkClient.connect(stage!.address);
  await zk.call({ op: 'create', path: '/z' });
  await zk.call({ op: 'create', path: '/z/lock', flags: 1 });
  await zk.call({ op: 'create', path: '/z/plain' });
  await hands.open('keys?space=znodes');
  const file = await exported(hands, '/z/');
  await zk.call({ op: 'delete', path: '/z/plain' });
  await hands.upload(file);
  await hands.agree('1 znode imported, skipped 1 existing znode (/z), skipped 1 ephemeral znode');
  await Promise.all(names('/z/', 250).map((path) => zk.call({ op: 'create', path })));
  await hands.open('keys?space=znodes&key=/z/1240');
  await page.locator('.line.current', { hasText: '1240' }).waitFor();
  zk.close();
});

visit(
  'a key keeps its lease when it is replaced, and stays expired after an edit',
  async (hands) => {
    const { agree, button, open, sees, upload } = hands;
    const lease = await client.grantLease({ ttlMillis: 600_000 });
    await client.put('ttl', 'old', { lease: lease.id });
    await upload(lines(['ttl']));
    await page.getByLabel('Replace keys that exist').check();
    await agree('1 key imported');
    await open('keys?key=ttl');
    await button('Edit').click();
    await value().fill('mine');
    await client.revokeLease(lease.id);
    await sees('or its lease has ended');
    assert.equal([await button('Review changes').isDisabled(), await stored('ttl')], [true, null]);
  },
);

visit(
  'an import skips what exists and names it, also with a BOM and a duplicate',
  async (hands) => {
    await client.put('in/1200', 'old');
    await hands.upload(`\ufeff${lines(names('in/', 606))}${lines(['in/1605'], 'second')}`);
    await hands.agree('605 keys imported, skipped 2 existing keys (in/1200, in/1605)');
    assert.equal(
      [await count('in/'), await stored('in/1200'), await stored('in/1605')],
      [606, 'old', 'new'],
    );
  },
);

visit(
  'the output of a real etcd is imported, unless it lacks the values',
  async (hands) => {
    const { agree, button, sees, upload } = hands;
    const data = mkdtempSync(join(tmpdir(), 'quorate-etcd-'));
    try {
      await using source = await RealEtcd.start(data);
      const run = (...words: string[]) => etcdctl('--endpoints', source.address, ...words);
      const lease = (await run('lease', 'grant', '600')).split(' ')[1] as string;
      await run('put', 'etcd/設定', 'значение');
      await run('put', 'etcd/empty', '');
      await run('put', 'etcd/leased', 'x', '--lease', lease);
      await upload(await run('get', '--prefix', 'etcd/', '-w', 'json'));
      await agree('2 keys imported, skipped 1 key with a lease');
      await upload(await run('get', '--prefix', 'none/', '-w', 'json'));
      await agree('0 keys imported');
      await upload(await run('get', '--prefix', 'etcd/', '--keys-only', '-w', 'json'));
      await sees('without --keys-only');
      assert.equal(
        [await button('Import').isDisabled(), await stored('etcd/設定')],
        [true, 'значение'],
      );
    } finally {
      rmSync(data, { recursive: true });
    }
  },
  etcd,
);

visit('an import goes on without its dialog, and Cancel says how far it got', async (hands) => {
  const { agree, button, open, sees, upload } = hands;
  let letPass = (): void => {};
  let gate = Promise.resolve();
  const hold = (): void => {
    gate = new Promise((pass) => {
      letPass = pass;
    });
  };
  await page.route('**/Txn', (route) => gate.then(() => route.continue()));
  hold();
  await upload(lines(names('closed/', 1200)));
  await agree('Working…');
  await page.keyboard.press('Escape');
  await open('locks');
  await button('Stop').waitFor();
  letPass();
  await sees('1,200 keys imported');
  hold();
  await open('keys');
  await upload(lines(names('cancelled/', 1200)));
  await agree('Working…');
  await button('Cancel').click();
  letPass();
  await sees('It was cancelled. Before that: 500 keys imported');
  assert.equal([await count('closed/'), await count('cancelled/')], [1200, 500]);
  assert.equal(await findingsOf(page), []);
});

visit('a write whose answer is lost is reported as what it was', async ({ agree, button }) => {
  for (const [key, losses, result] of [
    ['lost/once', 1, 'Saved in revision'],
    ['lost/always', 2, 'The change may have been made'],
  ] as const) {
    const lose = { times: losses };
    await page.route('**/Txn', (route) => route.fetch().then(() => route.abort()), lose);
    await button('New key').click();
    await page.getByLabel('Name', { exact: true }).fill(key);
    await agree(result);
    assert.is((await client.get(key))?.version, 1);
  }
  await agree('the key is like this already');
});

visit('a value is typed as text or in hex', async ({ agree, button, dialog, sees }) => {
  await button('New key').click();
  await page.getByLabel('Name', { exact: true }).fill('bytes');
  await value().fill('é');
  await dialog.getByRole('button', { name: 'Hex' }).click();
  const hex = page.getByLabel('Value in hex');
  assert.is(await hex.inputValue(), 'c3 a9');
  await hex.fill('00 fg');
  await sees('“g” is not a digit');
  await hex.fill('00 ff');
  assert.equal(await findingsOf(page), []);
  await agree('Saved in revision');
  assert.equal([...(await client.get('bytes'))!.value], [0, 255]);
});

visit('an edit outlasts a click elsewhere, and never replaces another write', async (hands) => {
  const { agree, button, open, sees } = hands;
  await client.put('draft', 'first');
  await open('keys?key=draft');
  await button('Edit').click();
  await value().fill('mine');
  // Playwright answers the question with No.
  await button('Cancel').click();
  await open('cluster');
  await client.put('draft', 'theirs');
  await page.getByText('Not saved yet').getByRole('link', { name: 'draft' }).click();
  await sees('Someone has changed this key');
  assert.equal(
    [await value().inputValue(), await button('Review changes').isDisabled()],
    ['mine', true],
  );
  await button('Edit their version').click();
  await value().fill(`${await value().inputValue()} and mine`);
  await button('Review changes').click();
  await agree('Saved in revision');
  assert.is(await stored('draft'), 'theirs and mine');
});

visit('only keys in sight are selected, and deleted ones leave the results', async (hands) => {
  const { agree, button, sees } = hands;
  for (const key of ['apple/1', 'pear/1', 'pear/2', 'pear/3']) await client.put(key, '');
  await page.getByRole('searchbox').fill('apple');
  await tick('apple/1');
  await page.getByRole('searchbox').fill('pear');
  await tick('pear/1');
  await button('Delete…').click();
  await agree('1 key deleted');
  await sees('2 results');
  await tick('pear/2');
  await client.delete('pear/2');
  await sees('1 result in');
  assert.equal([await button('Delete…').count(), await stored('apple/1')], [0, '']);
});

visit(
  "the policy form keeps a colleague's change, and the timeline names both outcomes",
  async (hands) => {
    const { agree, button, open, sees } = hands;
    const setting = async (wanted: string) =>
      (await client.policy()).words.find(({ name }) => name === wanted)?.value;
    await open('actions');
    const field = page.getByLabel(/^lag-entries/);
    const before = await field.inputValue();
    await field.fill('7');
    await client.setPolicy('lag-entries=77');
    await sees('lag-entries is 77');
    await field.fill(before);
    await page.getByLabel(/^leader-servers/).fill('server1, nobody');
    await button('Change the policy…').click();
    await agree(/no member|no server/i);
    await button('Cancel').click();
    await page.getByLabel(/^leader-servers/).fill('server1');
    await button('Change the policy…').click();
    await agree('The policy is set');
    assert.equal(
      [await setting('lag-entries'), await setting('leader-servers')],
      ['77', 'server1'],
    );
    await open('timeline');
    await sees(/^An operator asked to set leader-servers=server1 They/);
    await sees('The request to set leader-servers=server1,nobody has failed');
  },
);

visit('a grant adds to what a role has, and no dialog begins with root', async (hands) => {
  const { agree, button, dialog, open, sees } = hands;
  await changeAuth(client, { kind: 'addRole', role: 'shop' }, 60_000);
  await open('users');
  for (const access of ['Read', 'Write']) {
    await button('Grant a permission to shop').click();
    await button(access).click();
    await dialog.getByRole('textbox', { name: 'Prefix' }).fill('shop/');
    await dialog.locator('[type=submit]').click();
    await sees(`${access === 'Read' ? 'Read' : 'Read and write'} keys that begin with “shop/”×`);
  }
  await button('Add a user…').click();
  await dialog.getByRole('textbox', { name: 'Name' }).fill('ann ');
  await agree('The user is added');
  await button('Grant a role to ann').click();
  await agree('Choose a role.');
});

visit('a search finds and cuts whole characters, in either case', async ({ sees }) => {
  await client.put('text/ru', `${'ж'.repeat(31)} привет ${'я'.repeat(50)}`);
  await client.put('text/ja', `${'紀'.repeat(30)}東京${'紀'.repeat(30)}`);
  await client.put('text/emoji', '😀');
  for (const [text, match] of [
    ['П', 'п'],
    ['東京', '東京'],
  ] as const) {
    await page.getByRole('searchbox').fill(text);
    await page.locator('mark', { hasText: match }).waitFor();
    await sees('1 result in');
    assert.not.match(String(await page.locator('.hit').textContent()), '\\x');
  }
});

visit('pages of large records follow each other in one order', async ({ open }) => {
  const record = '紀'.repeat(17_000);
  await Promise.all(names('', 30).map(() => client.append(record, { stream: 'large' })));
  await open('streams?stream=large');
  const shows = async (newest: number): Promise<void> => {
    await page.locator('.history li:first-child .seq', { hasText: String(newest) }).waitFor();
    const all = (await page.locator('.seq').allInnerTexts()).map(Number);
    assert.equal(
      all,
      names('', 10).map((_, at) => newest - at),
    );
  };
  await shows(30);
  for (const [name, newest] of [
    ['Earlier', 20],
    ['Earlier', 10],
    ['Later', 20],
  ] as const) {
    await page.getByRole('link', { name }).click();
    await shows(newest);
  }
  assert.not.match(String(await page.locator('.history').textContent()), '\\x');
});

visit('every lock is reached, also one that a key without a lease holds', async (hands) => {
  const { agree, open, row } = hands;
  await client.put('lock/stuck//0000000000000001', 'ghost');
  const waiting = client.lock('stuck', { ttlMillis: 600_000 });
  await Promise.all(names('many/', 230).map((name) => client.lock(name, { ttlMillis: 600_000 })));
  await open('locks');
  await page.getByRole('link', { name: 'Next locks' }).click();
  await row('many/1229').getByText('holds').waitFor();
  await page.getByRole('searchbox').fill('GHOST');
  await row('ghost').getByText('it never expires').waitFor();
  await row('ghost').getByRole('button', { name: 'Release' }).click();
  await agree('It is released');
  await (await waiting).release();
});

visit('a key far down its directory is in the tree', async ({ open }) => {
  await Promise.all(names('far/', 900).map((key) => client.put(`${key}/leaf`, '')));
  for (const directory of ['1800', '1500']) {
    await open(`keys?key=far/${directory}/leaf`);
    await page.locator(`.line.current [href$="far/${directory}/leaf"]`).waitFor();
  }
});

visit('the fleet has its programs, and finds owners by name and by key', async (hands) => {
  const { lacks, row, sees } = hands;
  const join = (name: string, value: string) =>
    client.shards(name, { count: 8, value }, async () => {});
  const sets = [join('rooms', 'worker-1'), join('rooms', 'worker-2'), join('mails', 'worker-1')];
  await page.keyboard.press('0');
  await row('server1').getByText('alive').waitFor();
  await row('worker-1').getByText('0–7').waitFor();
  await row('worker-2').getByText('4', { exact: true }).first().waitFor();
  await page.getByLabel('Program, tag').fill('WORKER-2');
  await lacks('mails');
  await page.getByLabel('Find a key').fill('küche');
  const { shard, value: owner } = await sets[0]!.awaitOwner('küche');
  await sees(`“küche” belongs to shard ${shard}, which ${owner} owns`);
  assert.equal([await row('worker-1').count(), await row('worker-2').count()], [0, 1]);
  assert.equal(await findingsOf(page), []);
  await Promise.all(sets.map((one) => one.close()));
});

visit('a program is shown with its tags and its entities, until it leaves', async (hands) => {
  const { lacks, open, row, sees } = hands;
  const tags = { role: 'checkout' };
  await using program = await connect({ targets: [stage!.address], join: { label: 'shop', tags } });
  program.shards('entities/carts', { count: 256, value: String(program.name) }, async () => {});
  await open('fleet?key=cart-7');
  await row('role=checkout').getByText('connected to server1').waitFor();
  await sees(`which ${program.name} owns`);
  await page.getByRole('heading', { name: 'carts entities' }).waitFor();
  assert.is(await page.getByRole('cell', { name: 'server', exact: true }).count(), 1);
  await page.getByLabel('Program, tag').fill('role=check');
  await sees('1 member');
  await program.close();
  await lacks('role=checkout');
});

visit('Top finds a prefix without a slash', async (hands) => {
  await hands.open('top');
  await Promise.all(names('session:', 3000).map((key) => client.get(key)));
  await page.getByText('session:', { exact: true }).first().waitFor();
});

visit('an export and a copy have the values from when they are confirmed', async (hands) => {
  const { agree, button, sees } = hands;
  await client.put('fresh/a', 'old');
  await tick('fresh/');
  await button('Export…').click();
  await sees('Export 1 key');
  await client.put('fresh/a', 'newer');
  const saving = page.waitForEvent('download');
  await agree('1 key exported');
  assert.is(readFileSync(await (await saving).path(), 'utf8'), lines(['fresh/a'], 'newer'));
  await tick('fresh/');
  await button('Copy…').click();
  await page.getByLabel('Replace fresh/ by').fill('copied/');
  await client.put('fresh/a', 'newest');
  await client.put('fresh/uncounted', '');
  await agree('1 key copied');
  assert.equal([await stored('copied/a'), await count('copied/')], ['newest', 1]);
});

visit('a new key outlasts Enter, Back and Escape', async ({ agree, button, dialog, open }) => {
  await open('locks');
  await open('keys');
  await button('New key').click();
  await page.getByLabel('Name', { exact: true }).fill('typed');
  await page.keyboard.press('Enter');
  await page.keyboard.type('by hand');
  await page.goBack();
  await page.locator('h1', { hasText: 'Locks' }).waitFor();
  // Playwright answers the question with No.
  const asked = page.waitForEvent('dialog').then((question) => question.dismiss());
  await Promise.all([page.keyboard.press('Escape'), asked]);
  await dialog.waitFor();
  assert.equal([await value().inputValue(), await stored('typed')], ['by hand', null]);
  await agree('Saved in revision');
  await page.getByRole('heading', { name: 'typed' }).waitFor();
  assert.is(await stored('typed'), 'by hand');
});

visit('ticks outlast the writes that move them, and end with their key', async (hands) => {
  const { button, open, sees } = hands;
  await Promise.all(names('ticks/', 260).map((key) => client.put(key, '')));
  await open('keys?key=ticks/1000');
  await button('Show more').click();
  for (const key of ['ticks/1199', 'ticks/1200', 'ticks/1250']) await tick(key);
  await client.put('ticks/0', '');
  await page.getByLabel('Select ticks/0', { exact: true }).waitFor();
  await client.delete('ticks/1250');
  await sees('2 selected');
  assert.is(await page.locator('.tree :checked').count(), 2);
  await button('ticks/').click();
  await hands.lacks('2 selected');
});

visit('a save that ends late keeps what was typed since', async (hands) => {
  const { agree, button, dialog, open, sees } = hands;
  const saveSlowly = async (method: string, opener: string): Promise<() => void> => {
    const letPass = await holdBack(method);
    await button(opener).click();
    await agree('Working…');
    await page.keyboard.press('Escape');
    await dialog.waitFor({ state: 'detached' });
    return letPass;
  };
  await open('actions');
  const [lag, catching] = [page.getByLabel(/^lag-entries/), page.getByLabel(/^catching-up/)];
  await lag.fill('500');
  const setPolicy = await saveSlowly('SetPolicy', 'Change the policy…');
  await lag.fill('600');
  await catching.fill('9');
  setPolicy();
  await sees('The policy is set');
  await button('Change the policy…').click();
  await sees('lag-entries changes from 500 to 600');
  await sees(/catching-up changes from \d+ to 9/);
  await dialog.locator('[type=submit]').click();
  await dialog.waitFor({ state: 'detached' });
  await client.put('late', 'first');
  await open('keys?key=late');
  await button('Edit').click();
  await value().fill('second');
  const save = await saveSlowly('Txn', 'Review changes');
  await value().fill('third');
  save();
  await page.locator('.history li').nth(1).waitFor();
  await page.locator('.facts div', { hasText: 'Writes2' }).waitFor();
  await button('Review changes').click();
  await dialog.locator('[type=submit]').click();
  await button('Edit').waitFor();
  assert.is(await stored('late'), 'third');
});

visit('Export and Delete name leases and held locks, and a changed key', async (hands) => {
  const { agree, button, open, sees } = hands;
  await using _lock = await client.lock('warned');
  await open('keys?q=lock/warned');
  await button('Select all').click();
  for (const job of ['Export…', 'Delete…']) {
    await button(job).click();
    await sees('This includes 1 key with a lease. Such keys will not come back');
    await sees(/^lock\/warned\/\/\S+ holds or waits for a lock/);
    await button('Cancel').click();
  }
  for (const key of names('bulk/', 3)) await client.put(key, '');
  await open('keys');
  await tick('bulk/');
  await button('Delete…').click();
  await sees('Delete 3 keys');
  await client.put('bulk/1001', 'changed');
  await agree('Someone has changed the key bulk/1001');
  assert.is(await count('bulk/'), 3);
});

visit('a failed import names its key and line, and has all lines before', async (hands) => {
  await hands.open('keys?space=znodes');
  await hands.upload(lines([...names('/imported/', 20), '/imported/z//bad', '/imported/zz']));
  await hands.agree(/failed at “\/imported\/z\/\/bad” \(line 21\): .* 20 znodes imported/);
});

visit('Grant offers only what allows something', async ({ button, dialog, open }) => {
  await changeAuth(client, { kind: 'addRole', role: 'offered' }, 60_000);
  await open('users');
  await button('Grant a permission to offered').click();
  const offered = dialog.getByRole('group', { name: 'Access' }).getByRole('button');
  for (const [on, name, expected] of [
    ['groups', 'workers', 'Write'],
    ['locks', 'backup', 'Read,Read and write'],
    ['actions', 'metrics', 'Read'],
  ] as const) {
    await dialog.getByRole('combobox').selectOption(on);
    await dialog.getByRole('textbox').fill(name);
    assert.is(String(await offered.allInnerTexts()), expected);
  }
});

visit('text from Windows, with emoji and in Persian is shown and edited as text', async (hands) => {
  const { agree, button, open, sees } = hands;
  const [family, persian] = ['👨\u200d👩\u200d👧', 'می\u200cخواهم'];
  await client.put('windows', `${family}\r\n${persian}`);
  await open('keys?key=windows');
  assert.is(await page.locator('.value pre').textContent(), `${family}\n${persian}`);
  await button('Edit').click();
  await value().fill(`${await value().inputValue()}\n`);
  await button('Review changes').click();
  await sees('+ (a line break at the end)');
  await agree('Saved in revision');
  assert.is(await stored('windows'), `${family}\r\n${persian}\r\n`);
});

visit('text with mixed line ends is edited as text, and keeps them', async (hands) => {
  const { agree, button, open, sees } = hands;
  await client.put('mixed', 'a\r\nb\nc');
  await open('keys?key=mixed');
  await button('Edit').click();
  await sees('Lines end in different ways.');
  await value().fill((await value().inputValue()).replace('b', 'B'));
  await button('Review changes').click();
  await agree('Saved in revision');
  assert.is(await stored('mixed'), 'a\r\nB\nc');
});

visit('a stream shows its seal, and its dead letters with their reasons', async (hands) => {
  const { button, open, row, sees } = hands;
  const [stream, stop] = ['mail', new AbortController()];
  await client.append('to nobody', { stream });
  const options = { stream, group: 'senders', deliveriesMax: 1, onError: () => {} };
  const consuming = client.consume({ ...options, signal: stop.signal }, () => {
    throw new Error('no such address');
  });
  await open('streams?stream=mail');
  const letters = row('senders').getByRole('link', { name: '1', exact: true });
  await letters.waitFor();
  stop.abort();
  await consuming;
  await client.seal({ stream });
  await sees('This stream is sealed');
  assert.equal(await findingsOf(page), []);
  await letters.click();
  await button(/to nobody/).click();
  await sees(/senders gave up record 1 of mail after 1 attempt: .*no such address/);
});

visit('on a phone, long names leave the buttons on the screen', async ({ open }) => {
  const long = 'long'.repeat(15);
  await client.lock(long, { ttlMillis: 600_000 });
  await client.append('', { stream: long });
  const stop = new AbortController();
  await client.consume({ stream: long, group: long, signal: stop.signal }, () => stop.abort());
  await page.setViewportSize({ width: 390, height: 800 });
  for (const [view, name] of Object.entries({
    'locks?q=long': 'Release',
    [`streams?stream=${long}`]: 'Pause',
    top: 'Disconnect',
    actions: 'Remove',
  })) {
    await open(view);
    const box = await page.getByRole('button', { name }).first().boundingBox();
    assert.ok(box && box.x >= 0 && box.x + box.width <= 390, view);
    assert.is(await page.evaluate('document.documentElement.scrollWidth'), 390, view);
  }
  await open('fleet');
  const last = await page.getByRole('link', { name: 'Fleet' }).boundingBox();
  assert.ok(last && last.x + last.width <= 390);
});

test.run();
