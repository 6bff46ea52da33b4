/**
 * `quorate user`, `role` and `auth` with a server: what they change counts for its other clients.
 */

import { readdirSync, readFileSync, statSync, writeFileSync } from 'node:fs';
import { Command } from 'commander';
import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { type ErrorCode, QuorateError } from '../../../src/core/base/errors.ts';
import { writeNewSecret } from '../../../src/core/transport/network/secret-file.ts';
import type { CommandContext } from '../../../src/service/cli/common/context.ts';
import { describeError } from '../../../src/service/cli/common/error-text.ts';
import { buildProgram } from '../../../src/service/cli/program.ts';
import { userCommands } from '../../../src/service/cli/users/user-commands.ts';
import { actions } from '../../../src/service/state/commands/auth-commands.ts';
import { AuthClient, bytes } from '../../support/etcd/auth-client.ts';
import { createTestServer } from '../../support/server/test-server.ts';
import { withDirectory } from '../../support/server/with-directory.ts';

/** Runs a command in this process. @returns what it printed, or its error */
async function run(words: readonly string[]): Promise<string> {
  let out = '';
  const { write } = process.stdout;
  process.stdout.write = (text: string) => {
    out += text;
    return true;
  };
  try {
    await buildProgram({ code: 0 }).parseAsync([...words, '--timeout', '60s'], { from: 'user' });
  } catch (error) {
    out += describeError(error);
  } finally {
    process.stdout.write = write;
  }
  return out.trim().replace(/ +/g, ' ');
}

test('an operator with the secret manages users, and replaces a lost password', () =>
  withDirectory(async (directory) => {
    const secretFile = `${directory}/secret`;
    writeNewSecret(secretFile);
    writeFileSync(`${directory}/password`, "ann's\n");
    const data = `${directory}/data`;
    await using server = await createTestServer({
      data,
      secretFile,
    });
    const [address = ''] = server.addresses;
    const quorate = (line: string) =>
      run([...line.split(' '), '-t', address, '--secret-file', secretFile]);
    assert.match(await quorate('auth enable'), /^password of root, shown only now: \w{32}$/);
    const emptyPrefix =
      'the prefix is empty: perhaps a variable is not set; for all names use --all';
    const lines: readonly (readonly [string, string])[] = [
      ['auth enable', ''],
      ['auth status', 'authentication is on'],
      [`user add ann --password-file ${directory}/password`, ''],
      ['user add app --certificate-only', ''],
      ['user password app', 'this user has only a certificate: delete it, and add it again'],
      ['user grant ann shop', 'there is no such role: quorate role list shows all'],
      ['role add shop', ''],
      ['role grant shop write --prefix shop/', ''],
      ['role grant shop readwrite one', ''],
      ['user grant ann shop', ''],
      ['user list', 'USER LOGIN ROLES\nann password shop\napp certificate\nroot password root'],
      ['user limit app', 'give --requests-per-second, --stored-bytes or --watches'],
      ['user limit app --stored-bytes 0.009kB --watches 2 --requests-per-second 5', ''],
      ['user limit app --watches 0', ''],
      [
        'user list',
        'USER LOGIN ROLES LIMITS\nann password shop\napp certificate 5 requests/s, 0 of 9 bytes\n' +
          'root password root',
      ],
      ['role grant shop read one --on streams', ''],
      ['role grant shop readwrite one --on locks', ''],
      ['role grant shop read --all --on elections', ''],
      ['role grant shop read --prefix ', emptyPrefix],
      ['role grant shop read --prefix  --on locks', emptyPrefix],
      ['role grant shop read --prefix base64:', emptyPrefix],
      ['role grant shop read --prefix', 'the name is missing; for all names use --all'],
      ['role grant shop read one --all', 'give either a name or --all'],
      ['role grant shop write member --on actions', `the actions are ${actions.join(', ')}`],
      ['role grant shop read one --on groups', 'read allows nothing on these groups: grant write'],
      ['role grant shop write shop --on znodes', 'the path of a znode begins with /'],
      ['role revoke shop one --on groups', 'the role has no permission for exactly these names'],
      [
        'role list',
        'ROLE ACCESS ON NAMES\nshop read elections prefix\nshop readwrite locks name one\n' +
          'shop readwrite keys name one\nshop read streams name one\nshop write keys prefix shop/',
      ],
    ];
    for (const [line, wanted] of lines) assert.is(await quorate(line), wanted, line);
    using ann = await new AuthClient(address).logIn('ann');
    const key = { key: bytes('shop/a') };
    const rights = async () => [
      await ann.outcome('KV/Put', key),
      await ann.outcome('KV/Range', key),
    ];
    assert.equal(await rights(), ['ok', 'permission denied']);
    assert.is(await quorate('role revoke shop --prefix shop/'), '');
    assert.is(await quorate('role grant shop read --all'), '');
    assert.equal(await rights(), ['permission denied', 'ok']);
    const { password } = JSON.parse(await quorate('user password root --json'));
    using root = await new AuthClient(address).logIn('root', password);
    const [role] = (await root.ask('Auth/RoleGet', { role: 'shop' })).messages;
    const shown = role?.['perm'] as unknown[];
    assert.is(shown.length, 4, 'etcd shows no permission for streams');
  }));

test('without a secret, the command logs in', () =>
  withDirectory(async (data) => {
    await using server = await createTestServer({ data });
    const quorate = (line: string) =>
      run([...line.split(' '), '-t', server.addresses[0] as string]);
    const { password } = JSON.parse(await quorate('auth enable --json'));
    assert.match(await quorate('auth status'), /log in.*--user/);
    process.env['QUORATE_PASSWORD'] = password;
    assert.is(await quorate('auth status --user root'), 'authentication is on');
    assert.match(await quorate('auth status --user ann'), /^wrong name or password/);
  }));

test('the first user turns authentication on, and its operator can go on without a login', () =>
  withDirectory(async (directory) => {
    process.env['XDG_CONFIG_HOME'] = directory;
    await using server = await createTestServer({ data: `${directory}/data` });
    const quorate = (line: string) =>
      run([...line.split(' '), '-t', server.addresses[0] as string]);
    assert.match(await quorate('user add ann'), /^password of ann, shown only now: \w{32}$/);
    assert.match(await quorate('get a'), /log in/);
    for (const line of ['role add shop', 'user grant ann shop', 'auth enable', 'auth new-key']) {
      assert.is(await quorate(line), '', line);
    }
    const passwords = `${directory}/quorate/passwords`;
    const file = `${passwords}/${readdirSync(passwords)}`;
    assert.is(statSync(file).mode & 0o777, 0o600);
    process.env['QUORATE_PASSWORD'] = readFileSync(file, 'utf8');
    assert.match(await quorate('put a b --user root'), /^revision/);
    assert.match(await quorate('auth status --user ann'), /^wrong name or password/);
    await quorate('user password root');
    assert.match(await quorate('auth status'), /log in.*--user/);
  }));

test('a new password is printed also if it only may have been set', async () => {
  const printed = async (code: ErrorCode): Promise<string> => {
    const error = new QuorateError(code, 'it failed');
    const client = { auth: () => ({ users: [] }), changeAuth: () => Promise.reject(error) };
    const lines: string[] = [];
    const report = (_json: object, line: string) => lines.push(line);
    const context = {
      connect: () => client,
      limits: () => ({}),
      report,
    } as unknown as CommandContext;
    const command = userCommands.user.subcommands?.['password'];
    const running = command?.run?.({ name: 'ann' } as never, context, new Command());
    assert.is(await Promise.resolve(running).catch((thrown) => thrown), error);
    return lines.join();
  };
  for (const code of ['TIMEOUT', 'UNAUTHENTICATED'] as const) {
    assert.match(await printed(code), /^password of ann, if it was set .*: \w{32}$/);
  }
  assert.is(await printed('PERMISSION_DENIED'), '');
});

test.run();
