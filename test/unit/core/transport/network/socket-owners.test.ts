/**
 * The look-up of the account at the other end of a connection: in tables that the test writes, and
 * in those of Linux.
 */

import { once } from 'node:events';
import { type AddressInfo, connect, createServer, type Socket } from 'node:net';
import { endianness } from 'node:os';
import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { nodeClock } from '../../../../../src/core/base/node-clock.ts';
import {
  type Owner,
  SocketOwners,
} from '../../../../../src/core/transport/network/socket-owners.ts';
import { ipv6, linux, testWith } from '../../../../requirements.ts';
import { FakeClock } from '../../../../support/fake-clock.ts';

const loopback = endianness() === 'LE' ? '0100007F' : '7F000001';

/** The row of a client at `port` that is connected to port 5555. */
function row(port: number, state: string, uid: number, inode: number): string {
  const client = `${loopback}:${port.toString(16).toUpperCase().padStart(4, '0')}`;
  const queues = '00000000:00000000 00:00000000 00000000';
  return `   7: ${client} ${loopback}:15B3 ${state} ${queues} ${uid}        0 ${inode} 1\n`;
}

/** Owners whose readings give `tables` one after the other, and then nothing. */
function stage(tables: (string | Error)[], millisPerRow = 0) {
  const clock = new FakeClock();
  const answers: Owner[] = [];
  const counts = { readings: 0 };
  function* read() {
    const table = tables[counts.readings++] ?? '';
    if (table instanceof Error) throw table;
    for (const line of table.split(/(?<=\n)/)) {
      clock.block(millisPerRow);
      yield line;
    }
  }
  // Half of the time goes to other processes.
  const owners = new SocketOwners(clock, { read, cpuMillis: () => clock.monotonicMillis() / 2 });
  const hosts = { localAddress: '127.0.0.1', remoteAddress: '127.0.0.1' };
  const ask = (remotePort: number, then = () => {}): void =>
    owners.find({ ...hosts, localPort: 5555, remotePort }, (owner) => {
      answers.push(owner);
      then();
    });
  return { clock, answers, counts, ask };
}

const noFiles = new Error('EMFILE');
const cases: [string, (string | Error)[], Owner][] = [
  ['an established socket has its owner', [row(8, '01', 0, 5) + row(9, '01', 1000, 6)], 1000],
  ['a socket without an inode has no owner', [row(9, '01', 0, 0), row(9, '01', 0, 0)], null],
  ['a closed socket has no owner', [row(9, '05', 0, 0), row(9, '05', 0, 0)], null],
  ['a socket in another state has no owner', [row(9, '08', 0, 6), row(9, '08', 0, 6)], null],
  [
    'a socket that is just being closed has no owner',
    [row(9, '04', 0, 6), row(9, '05', 0, 0)],
    null,
  ],
  [
    'a half-closed socket that stays open has its owner',
    [row(9, '04', 7, 6), row(9, '05', 7, 6)],
    7,
  ],
  ['a row that one reading has skipped is found by the next', ['', row(9, '01', 7, 6)], 7],
  ['a socket of another machine has no owner', [], null],
  ['tables that cannot be read give an error', [noFiles], noFiles],
];

for (const [name, tables, wanted] of cases) {
  test(name, () => {
    const { clock, answers, ask } = stage(tables);
    ask(9);
    clock.settle();
    assert.equal(answers, [wanted]);
  });
}

test('a new connection does not get the owner of a former one with the same ports', () => {
  const { clock, answers, ask } = stage([row(9, '01', 0, 5), row(9, '01', 1000, 6)]);
  ask(9, () => ask(9));
  clock.settle();
  assert.equal(answers, [0, 1000]);
});

test('thousands of connections share one reading, which gives way and then rests', () => {
  const ports = Array.from({ length: 4096 }, (_, at) => at + 1);
  const table = ports.map((port) => row(port, '01', port, 5)).join('');
  const { clock, answers, counts, ask } = stage([table, table], 1 / 128);
  for (const port of ports) ask(port);
  let answeredInFirstTurn = 0;
  clock.afterTurn(() => {
    answeredInFirstTurn = answers.length;
  });
  clock.settle();
  assert.equal([answers, counts.readings, answeredInFirstTurn], [ports, 1, 10 * 128]);
  ask(1);
  clock.pass(4 * 16 - 1);
  assert.is(counts.readings, 1);
  clock.pass(1);
  assert.equal([counts.readings, answers.at(-1)], [2, 1]);
});

/** Connects to a listener of this process, and finds the owner of the client's end. */
async function ownerAfter(listen: string, host: string, act = (_: Socket): unknown => null) {
  const server = createServer({ pauseOnConnect: true }).listen(0, listen);
  await once(server, 'listening');
  const client = connect((server.address() as AddressInfo).port, host);
  const [[socket]] = await Promise.all([once(server, 'connection'), once(client, 'connect')]);
  await act(client);
  const owner = await new Promise((found) => new SocketOwners(nodeClock).find(socket, found));
  for (const end of [client, socket]) end.destroy();
  server.close();
  return owner;
}

testWith(linux)('Linux tells the owner until the program closes its socket', async () => {
  const after = (act?: (client: Socket) => unknown) => ownerAfter('127.0.0.2', '127.0.0.2', act);
  assert.is(await after(), process.geteuid?.());
  assert.is(await after((client) => once(client.end('ruok'), 'finish')), process.geteuid?.());
  assert.is(await after((client) => once(client.destroy(), 'close')), null);
});

testWith(linux, ipv6)('the owner is found with every mix of IPv4 and IPv6', async () => {
  for (const [listen, host] of [
    ['::1', '::1'],
    ['::ffff:127.0.0.1', '127.0.0.1'],
    ['127.0.0.1', '::ffff:127.0.0.1'],
  ] as const) {
    assert.is(await ownerAfter(listen, host), process.geteuid?.(), `${listen} from ${host}`);
  }
});

test.run();
