/**
 * Reading from sockets under overload, in a model of Node's event loop whose time passes only by
 * work: turns stay short, most of the capacity is used in time, and no socket starves.
 */

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { turnMillis } from '../../../../../src/core/base/scheduler.ts';
import {
  type Account,
  ClientMemory,
} from '../../../../../src/service/api/admission/client-memory.ts';
import { Reader } from '../../../../../src/service/api/admission/read-turns.ts';
import { FakeClock } from '../../../../support/fake-clock.ts';

/** The costs of a call, milliseconds, so a server takes 1,000 calls a second. */
const cost = { read: 0.35, serve: 0.65 };
const callBytes = 256;
/** The most bytes of one read. With TLS, Node reads into smaller buffers. */
const readBytes = { plain: 64 * 1024, tls: 16 * 1024 };
const timeoutMillis = 5000;

class Client {
  /** When each unread call was sent. */
  readonly unread: number[] = [];
  isStopped = false;
  bytesRead = 0;
  /** The longest time for which a call stayed unread, milliseconds. */
  unreadMillisMax = 0;
  readonly account: Account;
  readonly reader: Reader;

  constructor(memory: ClientMemory, isUrgent: boolean) {
    const set = (isStopped: boolean) => (): void => {
      this.isStopped = isStopped;
    };
    const valve = { stop: set(true), start: set(false), bytesRead: () => this.bytesRead };
    this.reader = new Reader(valve, isUrgent);
    this.account = memory.open(() => assert.unreachable());
    this.account.reader = this.reader;
    memory.reads.join(this.reader);
  }
}

class Server {
  readonly clock = new FakeClock();
  readonly memory = new ClientMemory(this.clock);
  readonly clients: Client[] = [];
  turnMillisMax = 0;
  /** How many calls were served within their time limit, and how many later. */
  inTime = 0;
  late = 0;
  readonly #callsPerRead: number;

  constructor(kind: keyof typeof readBytes = 'plain') {
    this.#callsPerRead = readBytes[kind] / callBytes;
  }

  connect(count: number, isUrgent = false): readonly Client[] {
    const clients = Array.from({ length: count }, () => new Client(this.memory, isUrgent));
    this.clients.push(...clients);
    return clients;
  }

  /** Lets each group of clients send its number of calls a second, whatever becomes of them. */
  run(seconds: number, ...groups: (readonly [readonly Client[], number])[]): void {
    const [from, sent] = [this.#now, groups.map(() => 0)];
    [this.inTime, this.late] = [0, 0];
    while (this.#now < from + 1000 * seconds) {
      for (const [at, [clients, perSecond]] of groups.entries()) {
        let count = sent[at] as number;
        for (; from + (1000 * count) / perSecond <= this.#now; count++) {
          clients[count % clients.length]?.unread.push(from + (1000 * count) / perSecond);
        }
        sent[at] = count;
      }
      this.#turn();
    }
  }

  get #now(): number {
    return this.clock.monotonicMillis();
  }

  #turn(): void {
    const began = this.#now;
    for (const client of this.clients) {
      while (!client.isStopped && client.unread.length > 0) this.#read(client);
    }
    this.clock.endTurn();
    this.clock.block(1);
    this.turnMillisMax = Math.max(this.turnMillisMax, this.#now - began);
  }

  #read(client: Client): void {
    const calls = client.unread.splice(0, this.#callsPerRead);
    client.bytesRead += calls.length * callBytes;
    for (const sentAt of calls) {
      this.memory.reads.read(client.reader);
      this.clock.block(cost.read);
      client.unreadMillisMax = Math.max(client.unreadMillisMax, this.#now - sentAt);
      if (client.account.delayMillis > timeoutMillis / 2) continue;
      client.account.pace(() => {
        this.clock.block(cost.serve);
        this[this.#now - sentAt <= timeoutMillis ? 'inTime' : 'late'] += 1;
      });
    }
  }
}

const longest = (clients: readonly Client[]): number =>
  Math.max(...clients.map(({ unreadMillisMax }) => unreadMillisMax));

test('below the capacity, no socket is stopped', () => {
  const server = new Server();
  const clients = server.connect(100);
  for (const { reader } of clients) reader.valve.stop = () => assert.unreachable();
  server.run(2, [clients, 500]);
  assert.ok(server.inTime >= 999);
});

test('a burst on all sockets is read in short turns, and completely', () => {
  const server = new Server();
  for (const client of server.connect(1500, true)) client.unread.push(0);
  server.run(3);
  assert.is(server.inTime, 1500);
  assert.ok(server.turnMillisMax < 1.5 * turnMillis, `${server.turnMillisMax} ms`);
  assert.not(server.clients.some(({ isStopped }) => isStopped));
});

for (const [factor, share, kind] of [
  [2, 0.8, 'plain'],
  [5, 0.7, 'plain'],
  [2, 0.8, 'tls'],
  [5, 0.7, 'tls'],
] as const) {
  test(`${kind}: at ${factor} times the capacity, most is of use, and renewals are read`, () => {
    const server = new Server(kind);
    const [holders, modest] = [server.connect(5, true), server.connect(5)];
    const load = [server.connect(200), factor * 1000] as const;
    server.run(10, [holders, 50], [modest, 1], load);
    server.run(20, [holders, 50], [modest, 1], load);
    assert.ok(server.inTime >= share * 20_000, `${server.inTime} in time, ${server.late} late`);
    assert.ok(longest(holders) < 1000, `renewals wait ${longest(holders)} ms`);
    assert.ok(longest(modest) < timeoutMillis, `modest clients wait ${longest(modest)} ms`);
  });
}

test('stale sockets are read while the overload lasts, and are empty soon after it', () => {
  const server = new Server();
  const clients = server.connect(100);
  server.run(10, [clients, 1500]);
  const stale = clients.filter(({ reader }) => reader.isStale);
  const before = stale.map(({ bytesRead }) => bytesRead);
  server.run(90, [clients, 1500]);
  assert.ok(stale.length > 0, 'none is stale');
  assert.ok(
    stale.every(({ bytesRead }, at) => bytesRead > (before[at] as number)),
    'one starves',
  );
  server.run(30);
  assert.not(clients.some(({ isStopped, unread }) => isStopped || unread.length > 0));
});

for (const kind of ['plain', 'tls'] as const) {
  test(`${kind}: the calls that a flood has left unread are not served late`, () => {
    const server = new Server(kind);
    const clients = server.connect(100);
    const unread = (): number => clients.reduce((sum, client) => sum + client.unread.length, 0);
    server.run(30, [clients, 2000]);
    assert.ok(unread() > 10_000, `${unread()} calls are unread`);
    server.run(30);
    assert.equal([unread(), server.late], [0, 0]);
  });
}

test('one connection with all the load is read on, and leaves room for the others', () => {
  const server = new Server();
  const [one, others] = [server.connect(1), server.connect(20)];
  server.run(20, [one, 1500], [others, 100]);
  assert.ok(longest(one) < timeoutMillis / 2, `its calls wait ${longest(one)} ms`);
  assert.ok(longest(others) < timeoutMillis / 2, `other calls wait ${longest(others)} ms`);
  assert.ok(server.inTime >= 0.5 * 20_000, `${server.inTime} in time, ${server.late} late`);
});

test.run();
