/**
 * Users and roles are managed in a real Chromium. A client of etcd checks the effect.
 */

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { AuthClient, bytes } from '../etcd/auth-client.js';
import { soakWith } from '../soak.js';
import { browserProgram, findingsOf, openPage, startBrowser } from './browser.js';
import { ConsoleStage } from './console-stage.js';

const path = '/console/do/changeUsers';

test('only root changes users, and no answer has a hash or the key for tokens', async () => {
  await using stage = await ConsoleStage.start({ console: 'write' });
  using admin = await new AuthClient(stage.address).enable('ann');
  using ann = await new AuthClient(stage.address).logIn('ann');
  const grant = { kind: 'grantRole', user: 'ann', role: 'root' };
  for (const headers of [{}, { authorization: String(ann.token) }]) {
    assert.is(await stage.status(path, grant, headers), 401);
    assert.is(await stage.status('/console/ask/users', {}, headers), 401);
  }
  stage.headers = { authorization: String(admin.token) };
  const permission = { kind: 'grantPermission', role: 'ann', access: 'read', isPrefix: false };
  for (const [change, message] of [
    [{ kind: 'disable' }, /kind must be/],
    [{ kind: 'deleteUser', user: 'root' }, /root and its role are needed/],
    [{ kind: 'addUser', user: 'ann', password: null }, /exists already/],
    [{ kind: 'addUser', user: 'bob', password: '' }, /1 to 72 bytes/],
    [{ kind: 'setPassword', user: 'ann', password: 'é'.repeat(37) }, /1 to 72 bytes/],
    [{ ...permission, on: 'znodes', name: 'a' }, /begins with \//],
    [{ ...permission, on: '__proto__', name: 'a' }, /on must be one of/],
  ] as const) {
    assert.match((await stage.json(path, change)).message, message);
  }
  const { users, ...rest } = await stage.ask('users', {});
  assert.equal(users, [
    { name: 'ann', hasPassword: true, roles: ['ann'] },
    { name: 'root', hasPassword: true, roles: ['root'] },
  ]);
  assert.equal(Object.keys(rest), ['isEnabled', 'roles', 'kinds']);
});

soakWith(browserProgram)('an operator adds, changes and deletes users and roles', async () => {
  await using browser = await startBrowser();
  await using stage = await ConsoleStage.start({ console: 'write' });
  const faults: string[] = [];
  const page = await openPage(browser, `http://${stage.address}/#/users`, faults);
  await page.getByText('Authentication is off').waitFor();
  using admin = await new AuthClient(stage.address).enable();
  await page.getByLabel('Password').fill("root's");
  await page.keyboard.press('Enter');
  const dialog = page.getByRole('dialog');
  const button = (name: string) => page.getByRole('button', { name, exact: true });
  const field = (name: string) => dialog.getByRole('textbox', { name });
  /** Opens a dialog, fills it in, agrees, and waits for its end. */
  const use = async (name: string, fill?: () => Promise<unknown>): Promise<void> => {
    await button(name).click();
    await fill?.();
    assert.equal(await findingsOf(page), [], name);
    await dialog.locator('[type=submit]').click();
    await dialog.waitFor({ state: 'detached' });
  };

  let password = '';
  await use('Add a user…', async () => {
    await field('Name').fill('<b>ann');
    password = await field('Password').inputValue();
  });
  assert.match(password, /^[\da-f]{32}$/);
  using ann = await new AuthClient(stage.address).logIn('<b>ann', password);
  const put = () => ann.outcome('KV/Put', { key: bytes('läden/1') });
  await use('Add a role…', () => field('Name').fill('shop'));
  await use('Grant a permission to shop', async () => {
    await button('Read and write').click();
    await field('Prefix').fill('läden/');
  });
  assert.is(await put(), 'permission denied');
  await use('Grant a role to <b>ann', () => dialog.getByLabel('Role').selectOption('shop'));
  assert.is(await put(), 'ok');

  await use('Grant a permission to shop', async () => {
    await dialog.getByRole('combobox').selectOption('streams');
    await button('With one name').click();
    await field('Name').fill('orders');
  });
  const perm = { permType: 1, key: bytes('a'), range_end: bytes('c') };
  await admin.must('Auth/RoleGrantPermission', { name: 'shop', perm });
  await page.getByText('Write keys from “a” up to, but not including, “c”').waitFor();
  await page.setViewportSize({ width: 360, height: 740 });
  await page.emulateMedia({ colorScheme: 'dark' });
  assert.is(await page.evaluate('document.documentElement.scrollWidth'), 360);
  await use('Revoke from shop: Write keys from “a” up to, but not including, “c”');
  await use('Revoke from shop: Read the stream “orders”');
  await use('Revoke from shop: Read and write keys that begin with “läden/”');
  await page.getByText('No permissions').waitFor();
  assert.is(await put(), 'permission denied');

  await use('Password of <b>ann', () => field('Password').fill('new'));
  await ann.logIn('<b>ann', 'new');
  await use('Revoke shop from <b>ann');
  await page.getByText('No roles').waitFor();
  await use('Delete the role shop');
  await use('Delete the user <b>ann');
  await use('Add a user…', async () => {
    await field('Name').fill('robot');
    await button('Only a certificate').click();
  });
  await page.getByText('Logs in only by certificate').waitFor();
  assert.equal((await admin.ask('Auth/UserList')).messages[0]?.['users'], ['robot', 'root']);
  assert.equal((await admin.ask('Auth/RoleList')).messages[0]?.['roles'], ['root']);
  assert.equal([...faults, ...(await findingsOf(page))], []);
});

test.run();
