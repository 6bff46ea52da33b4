/**
 * Two processes with one key, over sockets: a copy is turned away while the first one answers, a
 * restart is not, whatever became of the connection of the previous run.
 */

import * as net from 'node:net';
import { test } from 'uvu';
import * as assert from 'uvu/assert';
import type { LogFields } from '../../../../../src/core/base/log.ts';
import { createTransport } from '../../../../../src/core/transport/libp2p/connections/libp2p-transport.ts';
import { generatePeerKey } from '../../../../../src/core/transport/libp2p/peer-key.ts';
import { bothUp, down, type Peer, up } from '../../../../support/transport/contract-world.ts';
import {
  bytes,
  CollectedLog,
  Owner,
  realClock,
  within,
} from '../../../../support/transport/transport-world.ts';

/** A log that can be waited for. */
class WaitingLog extends CollectedLog {
  readonly #waiting: { event: string; done: () => void }[] = [];

  override debug(fields: LogFields, event: string): void {
    super.debug(fields, event);
    for (const { done } of this.#waiting.filter((one) => one.event === event)) done();
  }

  /** Resolves at the next line of that event. */
  next(event: string): Promise<void> {
    return within(
      new Promise((done) => {
        this.#waiting.push({ event, done });
      }),
      event,
    );
  }
}

interface Server extends Peer {
  readonly log: WaitingLog;
  readonly privateKey: Uint8Array;
}

/** Everything that runs in a test. */
class World {
  readonly #ends: (() => Promise<unknown>)[] = [];
  #supervisor = 0;

  /** Starts a server; with the key of `copied`, as another process of it. */
  async start(name: string, copied: Server | null = null): Promise<Server> {
    const privateKey = copied?.privateKey ?? (await generatePeerKey());
    const log = new WaitingLog();
    this.#supervisor += 1;
    const transport = createTransport(
      { privateKey, host: '127.0.0.1', port: 0, mdns: false, clusterName: 'test' },
      {
        clock: realClock,
        log,
        seed: this.#supervisor,
        run: `${this.#supervisor}`.padStart(16, '0'),
      },
    );
    const owner = new Owner(name);
    await within(transport.start(owner), 'start');
    owner.addresses = transport.addresses();
    this.#ends.push(() => transport.stop());
    return { transport, owner, log, privateKey };
  }

  /** A way to a server that can be blocked. */
  async valve(to: Server): Promise<Valve> {
    const valve = new Valve(Number(to.transport.addresses()[0]?.split(':')[1]));
    await valve.open();
    this.#ends.push(() => valve.close());
    return valve;
  }

  async end(): Promise<void> {
    await within(Promise.all(this.#ends.map((end) => end())), 'the end of the world');
  }
}

/** Passes connections on; while it is shut nothing passes, and nobody is notified of anything. */
class Valve {
  readonly #to: number;
  readonly #server = net.createServer((socket) => this.#join(socket));
  readonly #sockets = new Set<net.Socket>();
  #isShut = false;

  constructor(to: number) {
    this.#to = to;
  }

  get address(): string {
    return `127.0.0.1:${(this.#server.address() as net.AddressInfo).port}`;
  }

  open(): Promise<void> {
    return new Promise((resolve) => this.#server.listen(0, '127.0.0.1', resolve));
  }

  shut(isShut: boolean): void {
    this.#isShut = isShut;
    for (const socket of this.#sockets) {
      if (isShut) socket.pause();
      else socket.resume();
    }
  }

  close(): Promise<void> {
    for (const socket of this.#sockets) socket.destroy();
    return new Promise((resolve) => this.#server.close(() => resolve()));
  }

  #join(near: net.Socket): void {
    const far = net.connect(this.#to, '127.0.0.1');
    for (const [from, to] of [
      [near, far],
      [far, near],
    ] as const) {
      this.#sockets.add(from);
      from.on('data', (data) => to.write(data));
      from.on('error', () => undefined);
      from.on('close', () => {
        this.#sockets.delete(from);
        to.destroy();
      });
      if (this.#isShut) from.pause();
    }
  }
}

function inWorld(body: (world: World) => Promise<void>): () => Promise<void> {
  return async () => {
    const world = new World();
    try {
      await body(world);
    } finally {
      await world.end();
    }
  };
}

/** Tells from now on when a server says that it was rejected as one of two. */
function error({ owner }: Server): Promise<void> {
  const before = errors(owner);
  return owner.until(() => errors(owner) > before, 'an error');
}

function errors({ reported }: Owner): number {
  return reported.filter((line) =>
    /^rejected as a copy: .*a copy of the data directory of .* is in use/.test(line),
  ).length;
}

function alarms({ log }: Server): number {
  return log.lines.filter(({ event }) => event === 'a copy of a data directory is in use').length;
}

const second = 'a second process uses the same key';

test(
  'a copy of a server that is linked is turned away, and both hear so',
  inWorld(async (world) => {
    const [a, b] = [await world.start('a'), await world.start('b')];
    b.transport.keep(a.transport.self, a.transport.addresses());
    await bothUp(a, b);
    const copy = await world.start('copy', b);
    const rejected = error(copy);
    copy.transport.keep(a.transport.self, a.transport.addresses());
    await rejected;
    const warned = (): boolean =>
      b.owner.reported.some((line) => line.startsWith('warned of a copy'));
    await b.owner.until(warned, 'a warning');
    // The same again for as long as it comes.
    await error(copy);
    assert.equal(
      a.owner.reported,
      ['greeted b test', up(b)],
      'what the copy reported about itself is nothing',
    );
    assert.equal(copy.owner.count(up(a)), 0);
    assert.is(alarms(a), 1);
    for (const where of [b, copy]) {
      assert.match(copy.owner.reported.join('\n'), where.transport.addresses()[0] as string);
    }
    assert.ok(b.transport.send(a.transport.self, 'consensus', [bytes('I am here')]));
    await a.owner.until(() => a.owner.texts('consensus').length > 0, 'a frame of the first');
  }),
);

test(
  'of two that were both listened to neither is heard any more',
  inWorld(async (world) => {
    const [a, b, c] = [await world.start('a'), await world.start('b'), await world.start('c')];
    b.transport.keep(a.transport.self, a.transport.addresses());
    await bothUp(a, b);
    const copy = await world.start('copy', b);
    copy.transport.keep(c.transport.self, c.transport.addresses());
    await bothUp(copy, c);
    const both = [error(b), error(copy)];
    copy.transport.keep(a.transport.self, a.transport.addresses());
    await Promise.all(both);
    await a.owner.until(() => a.owner.count(down(b)) === 1, 'the end of the link');
    // Whichever comes back first.
    await Promise.all([error(b), error(copy)]);
    assert.is(a.owner.count(up(b)), 1);
    assert.is(alarms(a), 1);
  }),
);

test(
  'one that waits is not heard, and an answer that comes late counts',
  inWorld(async (world) => {
    const [a, b] = [await world.start('a'), await world.start('b')];
    const valve = await world.valve(a);
    b.transport.keep(a.transport.self, [valve.address]);
    await bothUp(a, b);
    const copy = await world.start('copy', b);
    const waits = a.log.next(second);
    valve.shut(true);
    copy.transport.keep(a.transport.self, a.transport.addresses());
    await waits;
    assert.not.ok(copy.transport.isLinked(a.transport.self));
    assert.not.ok(copy.transport.send(a.transport.self, 'consensus', [bytes('I vote')]));
    const rejected = error(copy);
    valve.shut(false);
    await rejected;
    assert.equal(a.owner.reported, ['greeted b test', up(b)]);
    assert.equal(a.owner.received, []);
  }),
);

test(
  'a process that vanished without a word is replaced when its silence tells',
  inWorld(async (world) => {
    const [a, b] = [await world.start('a'), await world.start('b')];
    const valve = await world.valve(a);
    b.transport.keep(a.transport.self, [valve.address]);
    await bothUp(a, b);
    valve.shut(true);
    const again = await world.start('again', b);
    again.transport.keep(a.transport.self, a.transport.addresses());
    await a.owner.until(() => a.owner.count(up(b)) === 2, 'the next life');
    // The end of the one before the beginning of the other.
    assert.equal(a.owner.reported, ['greeted b test', up(b), down(b), 'greeted again test', up(b)]);
    assert.is(alarms(a), 0);
    // It had not vanished, only slept: now two were listened to.
    const both = [error(b), error(again)];
    valve.shut(false);
    await Promise.all(both);
    assert.is(alarms(a), 1);
  }),
);

test(
  'a process that ended is no second one: nobody is asked, and nobody waits',
  inWorld(async (world) => {
    const [a, b] = [await world.start('a'), await world.start('b')];
    b.transport.keep(a.transport.self, a.transport.addresses());
    await bothUp(a, b);
    await within(b.transport.stop(), 'stop');
    const again = await world.start('again', b);
    again.transport.keep(a.transport.self, a.transport.addresses());
    await a.owner.until(() => a.owner.count(up(b)) === 2, 'the next life');
    assert.not.ok(a.log.has(second));
    assert.is(alarms(a), 0);
  }),
);

test(
  'both dial at once: one process, however many connections',
  inWorld(async (world) => {
    const [a, b] = [await world.start('a'), await world.start('b')];
    a.transport.keep(b.transport.self, b.transport.addresses());
    b.transport.keep(a.transport.self, a.transport.addresses());
    await bothUp(a, b);
    await a.transport.probe(b.transport.addresses()[0] as string, AbortSignal.timeout(4000));
    assert.not.ok(a.log.has(second) || b.log.has(second));
    assert.is(a.owner.count(down(b)), 0);
  }),
);

test.run();
