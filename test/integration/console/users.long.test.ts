/**
 * Users and roles are managed in a real Chromium. A client of etcd checks the effect.
 */

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { soakWith } from '../../soak.ts';
import { ConsoleStage } from '../../support/console/console-stage.ts';
import { AuthClient, bytes } from '../../support/etcd/auth-client.ts';
import { browserProgram, findingsOf, openPage, startBrowser } from './browser.ts';

const path = '/console/ChangeAuth';

test('only root changes users, and no answer has a hash or the key for tokens', async () => {
  await using stage = await ConsoleStage.start({ console: 'write' });
  using admin = await new AuthClient(stage.address).enable('ann');
  using ann = await new AuthClient(stage.address).logIn('ann');
  const grant = { grant_role: { user: 'ann', role: 'root' } };
  for (const headers of [{}, { authorization: String(ann.token) }]) {
    assert.is(await stage.status(path, grant, headers), 401);
    assert.is(
      await stage.status('/console/Subscribe', { queries: [{ get_users: {} }] }, headers),
      401,
    );
  }
  stage.headers = { authorization: String(admin.token) };
  for (const [change, message] of [
    [{ delete_user: 'root' }, /root and its role are needed/],
    [{ add_user: { user: 'ann' } }, /exists already/],
    [{ set_password: { user: 'ann', password: 'é'.repeat(37) } }, /at most 72 bytes/],
    [{ grant_permission: { role: 'ann', permission: { space: '__proto__' } } }, /must be one of/],
  ] as const) {
    assert.match((await stage.json(path, change)).message, message);
  }
  const { users, ...rest } = await stage.ask('get_users');
  assert.equal(users, [
    { name: 'ann', has_password: true, roles: ['ann'] },
    { name: 'root', has_password: true, roles: ['root'] },
  ]);
  assert.equal(Object.keys(rest), ['is_enabled', 'roles']);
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

  /** Agrees to a dialog whose change is wrong, and leaves it. */
  const fails = async (message: string): Promise<void> => {
    await dialog.locator('[type=submit]').click();
    await dialog.getByRole('alert').getByText(message).waitFor();
    await button('Cancel').click();
    await dialog.waitFor({ state: 'detached' });
  };

  await button('Add a user…').click();
  await field('Name').fill('bob');
  await field('Password').fill('');
  await fails('The password is empty');
  let password = '';
  await use('Add a user…', async () => {
    await field('Name').fill('<b>ann');
    password = await field('Password').inputValue();
  });
  assert.match(password, /^[\da-f]{32}$/);
  using ann = await new AuthClient(stage.address).logIn('<b>ann', password);
  const put = () => ann.outcome('KV/Put', { key: bytes('läden/1') });
  await use('Add a role…', () => field('Name').fill('shop'));
  await button('Grant a permission to shop').click();
  await fails('the prefix is empty');
  await button('Grant a permission to shop').click();
  await dialog.getByRole('combobox').selectOption('znodes');
  await field('Prefix').fill('a');
  await fails('begins with /');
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
  await use('Grant a permission to shop', () => button('All').click());
  await use('Revoke from shop: Read all keys');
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
