/**
 * Whom a server serves without credentials, for each setting and each kind of system.
 */

import type { Socket } from 'node:net';
import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { newSecretText } from '../../../../../src/core/transport/network/network-secret.ts';
import type { Owner } from '../../../../../src/core/transport/network/socket-owners.ts';
import {
  type AccountSystem,
  admissionOf,
  distinctUids,
} from '../../../../../src/service/server/auth/local-accounts.ts';
import { needsSecret } from '../../../../../src/service/server/process/exposure.ts';
import { type RawConfig, readConfig } from '../../../../../src/service/server/settings/config.ts';
import { linux, testWith } from '../../../../requirements.ts';
import { CollectedLog } from '../../../../support/transport/transport-world.ts';

/** The clients. Each has its own port, by which the system of the test finds its owner. */
const clients: readonly (readonly [name: string, Owner, from?: string])[] = [
  ['root', 0],
  ['own', 1000],
  ['other', 1001],
  ['nobody', 65_534],
  ['closed', null],
  ['disguised', 1001, '192.0.2.1'],
];
const everyone = 'root own other nobody closed disguised';

/** The map of a unit with `PrivateUsers`. */
const privateUsers = '         0          0          1\n      1000       1000          1\n';
const secret = newSecretText();

interface Setup extends Partial<AccountSystem> {
  readonly secret?: string;
  readonly environment?: Record<string, string>;
  readonly localPort?: number;
  readonly hidesAccounts?: boolean;
  readonly log?: CollectedLog;
}

function admission(flags: RawConfig, setup: Setup) {
  const {
    secret,
    environment = {},
    log = new CollectedLog(),
    hidesAccounts = false,
    ...system
  } = setup;
  const read = readConfig({ flags, environment, secret });
  if (!read.ok) throw new Error(read.errors.join());
  return admissionOf({ ...read.config, hidesAccounts }, log, {
    owners: { find: ({ remotePort = 0 }, answer) => answer(clients[remotePort]?.[1] ?? null) },
    isDistinct: distinctUids('0 0 4294967295\n', '65534\n'),
    ownUid: () => 1000,
    ...system,
  });
}

/** The names of the clients that are admitted at a loopback address. */
async function admitted(flags: RawConfig, setup: Setup = {}): Promise<string> {
  const admits = await admission(flags, setup);
  const names: string[] = [];
  for (const [remotePort, [name, , remoteAddress = '127.0.0.1']] of clients.entries()) {
    const { localPort = 5555 } = setup;
    const socket = { localAddress: '127.0.0.1', localPort, remoteAddress, remotePort } as Socket;
    admits(socket, (isAdmitted) => isAdmitted && names.push(name));
  }
  return names.join(' ');
}

const failure = (flags: RawConfig, setup: Setup = {}): Promise<string> =>
  admitted(flags, setup).catch((error: Error) => error.message);

test('the own account and root are admitted, and the setting admits more or none', async () => {
  for (const setup of [{}, { secret }]) {
    assert.is(await admitted({}, setup), 'root own');
    assert.is(await admitted({ localAccounts: '7,1001' }, setup), 'root own other disguised');
    assert.is(await admitted({ localAccounts: 'all' }, setup), everyone);
    assert.is(await admitted({ localAccounts: 'none' }, setup), '');
  }
});

test('an open server admits everybody, unless it has a secret', async () => {
  assert.is(await admitted({ open: true }), everyone);
  assert.is(await admitted({ open: true }, { secret }), 'root own');
});

test('another machine is not admitted, whatever the accounts are', async () => {
  const admits = await admission({ localAccounts: 'all' }, { secret });
  const answers: boolean[] = [];
  const socket = { localAddress: '192.0.2.1', remoteAddress: '192.0.2.2' } as Socket;
  admits(socket, (answer) => answers.push(answer));
  assert.equal(answers, [false]);
});

test('the client URLs of quorate etcd admit all accounts, unless told otherwise', async () => {
  const [flags, atUrl] = [{ etcdListen: ':2379', asEtcd: true }, { localPort: 2379 }];
  assert.is(await admitted(flags, atUrl), everyone);
  assert.is(await admitted(flags), 'root own');
  assert.is(await admitted({ ...flags, localAccounts: 'none' }, atUrl), '');
  assert.is(await admitted({ etcdListen: ':2379' }, atUrl), 'root own');
});

test('a client URL that opens quorate etcd does not open its peer port on loopback', async () => {
  const flags = { etcdListen: '0.0.0.0:2379', asEtcd: true, open: true };
  assert.is(await admitted(flags, { localPort: 2379 }), everyone);
  assert.is(await admitted(flags), 'root own');
  assert.is(await admitted({ ...flags, listen: '0.0.0.0:5555' }), everyone);
  const environment = { QUORATE_OPEN: '1' };
  assert.is(await admitted({ ...flags, open: undefined }, { environment }), everyone);
});

test('the overflow uid is never admitted where it stands for other accounts', async () => {
  const ownUid = () => 65_534;
  const isDistinct = distinctUids(`${privateUsers}65534 65534 1\n`, null);
  const log = new CollectedLog();
  assert.is(await admitted({}, { ownUid, isDistinct, log }), 'root');
  assert.match(String(log.lines[0]?.event), 'cannot tell its own account from others');
  assert.match(await failure({ localAccounts: '65534' }, { isDistinct }), 'cannot tell "65534"');
  assert.is(await admitted({}, { ownUid }), 'root nobody');
  assert.is(distinctUids('0 0 2000', '1001\n')(1001), false);
});

test('with PrivateUsers, the default works, and a further account is an error', async () => {
  const isDistinct = distinctUids(privateUsers, '65534\n');
  assert.is(await admitted({}, { isDistinct }), 'root own');
  assert.match(await failure({ localAccounts: '1001' }, { isDistinct }), 'PrivateUsers=no');
});

test('where the system cannot tell, only a setting admits an account', async () => {
  const hidesAccounts = true;
  assert.is(await admitted({}, { hidesAccounts, secret }), '');
  assert.is(await admitted({}, { hidesAccounts }), '');
  assert.is(await admitted({ localAccounts: 'all' }, { hidesAccounts, secret }), everyone);
  assert.is(await admitted({ open: true }, { hidesAccounts }), everyone);
});

test('where the system cannot tell, a server needs a secret, unless it serves all', () => {
  const needs = (flags: RawConfig, hidesAccounts = true): boolean => {
    const read = readConfig({ flags, environment: {} });
    return read.ok && needsSecret({ ...read.config, hidesAccounts });
  };
  assert.equal([needs({}), needs({ localAccounts: '7' })], [true, true]);
  assert.equal(
    [needs({}, false), needs({ localAccounts: 'all' }), needs({ open: true })],
    [false, false, false],
  );
});

test('a connection whose owner cannot be looked up is closed', async () => {
  const admits = await admission(
    {},
    { owners: { find: (_, answer) => answer(new Error('EMFILE')) } },
  );
  const events: unknown[] = [];
  const socket = { remoteAddress: '::1', destroy: () => events.push('closed') };
  admits(socket as unknown as Socket, (answer) => events.push(answer));
  assert.equal(events, ['closed', false]);
});

testWith(linux)('accounts are found by name, and wrong values are errors', async () => {
  assert.is(await admitted({ localAccounts: 'nobody' }), 'root own nobody');
  assert.match(await failure({ localAccounts: 'no-such-one' }), 'no account "no-such-one"');
  assert.match(await failure({ localAccounts: 'none,1001' }), 'either accounts, or all, or none');
  for (const localAccounts of ['', '-g', 'a b']) {
    assert.match(await failure({ localAccounts }), "is not an account's name or uid");
  }
});

test.run();
