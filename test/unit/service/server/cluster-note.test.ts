/**
 * The note that outlasts a data directory: when there is one, and how a server starts with it. The
 * addresses of other machines are only stored here, never dialled.
 */

import { once } from 'node:events';
import * as fs from 'node:fs';
import { createServer } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { type ErrorCode, QuorateError } from '../../../../src/core/base/errors.ts';
import { type Log, silentLog } from '../../../../src/core/base/log.ts';
import { describeError } from '../../../../src/service/cli/common/error-text.ts';
import { withNotedMembers } from '../../../../src/service/cli/common/noted-members.ts';
import { localTargets } from '../../../../src/service/client/default-targets.ts';
import { ClusterNote } from '../../../../src/service/server/cluster-note/cluster-note.ts';
import { heedNote } from '../../../../src/service/server/cluster-note/lost-data.ts';
import {
  type Ask,
  offerNewCluster,
} from '../../../../src/service/server/cluster-note/new-cluster-offer.ts';
import { namesOtherServer } from '../../../../src/service/server/own-machine.ts';
import { type RawConfig, readConfig } from '../../../../src/service/server/settings/config.ts';
import { freePort } from '../../../support/process/free-port.ts';

const far = '192.0.2.7:5555';
let home = '';
let data = '';
let warnings: string[] = [];
const log: Log = { ...silentLog, warn: (_fields, event) => void warnings.push(event) };

test.before.each(() => {
  home = fs.mkdtempSync(join(tmpdir(), 'quorate-note-'));
  data = join(home, 'data');
  process.env['XDG_STATE_HOME'] = join(home, 'state');
  warnings = [];
});

test.after.each(() => fs.rmSync(home, { recursive: true }));

function configOf(flags: RawConfig) {
  const read = readConfig({ flags: { data, ...flags }, environment: {} });
  if (!read.ok) throw new Error(read.errors.join('; '));
  return read.config;
}

/** Reports the addresses of the other members, one list after the other. @returns those noted */
async function noted(...updates: (readonly string[])[][]): Promise<readonly string[] | undefined> {
  const note = new ClusterNote(data, log);
  for (const members of updates) {
    const others = members.map((addresses, at) => ({ peerId: `p${at}`, addresses }));
    note.update('orders', others);
    await note.written();
  }
  return (await new ClusterNote(data, log).read())?.addresses;
}

// [the other members, their addresses, whether the note of an earlier member remains]
const memberRows: readonly (readonly [string, string[][], boolean])[] = [
  ['are none', [], false],
  ['are on this machine', [['127.0.0.1:5556'], ['localhost:5557']], false],
  ['are on this machine, which had another address', [['192.0.2.9:1', '127.0.0.1:1']], false],
  ['have no known address', [[], ['127.0.0.1:5556']], true],
  ['are partly on another machine', [['127.0.0.1:5556'], [far]], true],
];

for (const [what, members, remains] of memberRows) {
  test(`the note ${remains ? 'remains' : 'is removed'} if the other members ${what}`, async () => {
    assert.equal(await noted([[far]], members), remains ? [far] : undefined);
    assert.equal(warnings, []);
  });
}

test('a home that cannot be written gives one warning, and none for one machine', async () => {
  fs.writeFileSync(join(home, 'state'), '');
  assert.equal([await noted([['127.0.0.1:1']]), warnings.length], [undefined, 0]);
  assert.equal([await noted([[far]], [['192.0.2.8:1']]), warnings.length], [undefined, 1]);
});

/** What a command adds to its error, if it has not reached these targets. */
async function adviceAt(targets = localTargets, code: ErrorCode = 'UNREACHABLE') {
  const error = await withNotedMembers(new QuorateError(code, 'nobody'), targets);
  return describeError(error).split('; ').slice(1).sort();
}

test('an error names the members of each noted cluster whose data exists', async () => {
  const usual = await adviceAt();
  const use = (word: string) =>
    `a server of this machine was in the cluster orders: to use it, add -t ${word}`;
  await noted([[far]]);
  assert.equal(await adviceAt(), usual);
  fs.mkdirSync(data);
  assert.equal(await adviceAt(), [use(far)]);
  assert.equal(await adviceAt([...localTargets]), usual, 'the command has named its targets');
  assert.equal(await adviceAt(localTargets, 'UNAUTHENTICATED'), []);
  data = join(home, 'second');
  fs.mkdirSync(data);
  await noted([[far]]);
  assert.equal(await adviceAt(), [use(far)]);
  await noted([['192.0.2.8:5555'], ['[2001:db8::8]:5555']]);
  assert.equal(await adviceAt(), [use("'192.0.2.8:5555,[2001:db8::8]:5555'"), use(far)]);
});

test('a damaged note gives a warning', async () => {
  await noted([[far]]);
  const directory = join(home, 'state/quorate/clusters');
  for (const name of fs.readdirSync(directory)) fs.writeFileSync(join(directory, name), '{');
  assert.equal([await noted(), warnings.length], [undefined, 1]);
});

// [the server, its settings, its peers, whether it may not create a cluster]
const startRows: readonly (readonly [string, RawConfig, string[], boolean])[] = [
  ['has no settings', {}, [far], true],
  ['names the noted cluster', { cluster: 'orders' }, [far], true],
  ['has peers', { peers: 'localhost:1' }, ['localhost:1'], true],
  ['names another cluster', { cluster: 'billing' }, [], false],
  ['has another data directory', { data: 'no-such-directory' }, [], false],
  ['has expect', { expect: 3 }, [], false],
  ['has leader', { leader: true }, [], false],
  ['restores', { restoreFrom: 'backups' }, [], false],
];

for (const [what, flags, peers, isHeeded] of startRows) {
  test(`an empty server ${isHeeded ? 'heeds' : 'ignores'} the note if it ${what}`, async () => {
    await noted([[far]]);
    const { config, hasLostData } = await heedNote(configOf(flags), { log });
    assert.equal([config.peers, hasLostData], [peers, isHeeded]);
  });
}

test('only a yes at the terminal begins a new cluster', async () => {
  const addresses = [`127.0.0.1:${await freePort()}`];
  const answers = ['yes', ' Y ', '', 'no', 'yesterday', null];
  const offers = answers.map((answer) => offerNewCluster(addresses, async () => answer));
  assert.equal(await Promise.all(offers), [true, true, false, false, false, false]);
});

test('the offer is withdrawn when a member listens, and not made while it does', async () => {
  const port = await freePort();
  const member = createServer((socket) => socket.destroy());
  let questions = 0;
  const ask: Ask = async (_question, { signal }) => {
    questions += 1;
    member.listen(port, '127.0.0.1');
    await once(signal, 'abort');
    return null;
  };
  const offer = () => offerNewCluster([`127.0.0.1:${port}`], ask);
  assert.equal([await offer(), await offer(), questions], [false, false, 1]);
  member.close();
});

// [listen, further settings, whether they name another server]
const peerRows: readonly (readonly [string, RawConfig, boolean])[] = [
  ['127.0.0.1:5555', {}, false],
  ['127.0.0.1:5555', { peers: 'localhost' }, false],
  ['0.0.0.0:5555', { peers: '127.0.0.2', open: true }, false],
  ['0.0.0.0:5555', { peers: '192.0.2.7:6', advertise: '192.0.2.7:6', open: true }, false],
  ['127.0.0.1:5555', { peers: '127.0.0.2' }, true],
  ['127.0.0.1:5555', { peers: 'localhost,localhost:5556' }, true],
  ['0.0.0.0:5555', { peers: far, open: true }, true],
  ['127.0.0.1:5555', { peersCommand: 'true' }, true],
];

for (const [listen, flags, isOther] of peerRows) {
  test(`at ${listen}, ${JSON.stringify(flags)} names ${isOther ? 'an' : 'no '}other`, async () => {
    assert.is(await namesOtherServer(configOf({ listen, ...flags })), isOther);
  });
}

// [the flags of a server, the command that it logs once it has members on other machines]
const commandRows: readonly (readonly [RawConfig, string | null])[] = [
  [{}, `make run-server SERVER_ID=server1 CLUSTER=orders PEERS=${far}`],
  [{ leader: true, peers: far }, `make run-server SERVER_ID=server1 CLUSTER=orders PEERS=${far}`],
  [{ peers: far }, null],
  [{ expect: 3 }, null],
];

test('a server that could create a second cluster logs a safe command, once', async () => {
  for (const [flags, command] of commandRows) {
    const commands: unknown[] = [];
    const info: Log['info'] = (fields) => void commands.push(fields['command']);
    const { note } = await heedNote(configOf(flags), { log: { ...silentLog, info } });
    const near = { peerId: 'near', addresses: ['127.0.0.1:5556'] };
    const distant = { peerId: 'distant', addresses: [far] };
    for (const others of [[near], [near, distant], [distant]]) {
      note.update('orders', others);
      await note.written();
    }
    assert.equal(commands, command === null ? [] : [command]);
  }
});

test.run();
