/**
 * A simulated client of ZooKeeper. Like Java's, it has one session, continues it on another server
 * when its connection ends, and sets its watches again. It also changes servers without a reason,
 * while writes are open. All that it receives is checked (zookeeper-checker.ts).
 */

import { Rng } from '../../../src/core/base/rng.ts';
import { type Answer, type Session, ZkClient } from '../../support/zookeeper/zk-client.ts';
import type { Request } from '../../support/zookeeper/zk-codec.ts';
import { demand } from '../checkers/violation.ts';
import { ZooKeeperChecker } from '../checkers/zookeeper-checker.ts';
import type { SimProcess } from '../env/sim-process.ts';
import { SimSocket } from '../env/sim-socket.ts';
import type { World } from '../world.ts';

const dialMillisMax = 1000;

/** With this many open requests it only pings. */
const openMax = 12;

/** Timeouts of sessions, milliseconds. The short one can end before a server misses its leader. */
const timeouts = [1000, 1000, 4000];

const paths = ['/a', '/b', '/a/c', '/a/d'];

/** How a client behaves for some time. `silent` lets its session expire. */
const moods = ['mixed', 'mixed', 'mixed', 'moving', 'reading', 'pinging', 'silent'] as const;

export class ZooKeeperClient {
  readonly process: SimProcess;
  readonly #world: World;
  readonly #host: number;
  readonly #rng: Rng;
  #link: ZkClient | null = null;
  #isDialling = false;
  #session: Session | null = null;
  #checker: ZooKeeperChecker | null = null;
  #mood: (typeof moods)[number] = 'mixed';
  #moodEndsAt = 0;
  /** Whether its session has ever been without requests for long. */
  #wasSilent = false;
  /** Whether it has given the server a reason to close this connection, or closes it itself. */
  #expectsClose = false;
  #receivedAt = 0;
  #open = 0;
  #texts = 0;
  /** Whether a `sync` was answered since the faults ended. */
  #hasSynced = false;

  constructor(world: World, name: string, host: number) {
    this.#world = world;
    this.process = world.newProcess(name);
    this.#host = host;
    this.#rng = new Rng(world.random.zookeeper.uint32());
    this.#stepLater();
  }

  /** What it still waits for, one line; null: nothing. */
  get owed(): string | null {
    return this.#hasSynced ? null : `${this.process.name} has no answer to its sync`;
  }

  /** Ends the process. */
  die(): void {
    this.process.end();
    this.#world.network.processEnded(this.process, false);
  }

  #stepLater(): void {
    const pauseMillis = Math.min(this.#world.swarm.workload.pauseMillis, 100);
    this.process.after(1 + this.#rng.below(2 * pauseMillis), () => {
      if (this.#hasSynced) return;
      this.#step();
      this.#stepLater();
    });
  }

  #step(): void {
    const now = this.process.monotonicMillis();
    const { isResting } = this.#world.zooKeeper;
    if (now >= this.#moodEndsAt) {
      this.#mood = this.#pick(moods);
      this.#moodEndsAt = now + this.#rng.below(4000);
    }
    if (this.#mood === 'silent' && !isResting) {
      this.#wasSilent = true;
      this.#expectsClose = true;
      return;
    }
    // It is more patient than real clients, so that the server must protect it.
    if (now - this.#receivedAt > 5000) this.#link?.close();
    if (this.#link === null) return this.#dial();
    if (this.#link.session === null || this.#open >= 2 * openMax) return;
    if (this.#open >= openMax) this.#send({ op: 'ping' });
    else if (isResting) {
      this.#send({ op: 'sync', path: '/' }, () => {
        this.#hasSynced = true;
      });
    } else if (this.#mood === 'pinging') this.#send({ op: 'ping' });
    else if (this.#mood === 'reading') this.#send(this.#read());
    else this.#work();
  }

  #work(): void {
    const rng = this.#rng;
    for (let burst = rng.below(4) === 0 ? 5 : 1; burst > 0; burst--) {
      const kind = rng.below(20);
      if (kind === 0) this.#send({ op: 'sync', path: '/' });
      else this.#send(kind < 10 ? this.#write() : this.#read());
    }
    const link = this.#link;
    if (rng.below(200) === 0) {
      this.#send({ op: 'closeSession' });
      this.#wasSilent = true;
      this.#expectsClose = true;
    } else if (this.#mood === 'moving') {
      this.#expectsClose = true;
      // The server does not learn of it, and still sends the open writes.
      this.process.after(rng.below(10), () => {
        link?.close();
        if (this.#link === null) this.#dial();
      });
    }
  }

  #read(): Request {
    const op = this.#pick(['getData', 'exists', 'getChildren2'] as const);
    return { op, path: this.#pick(paths), watch: this.#rng.below(3) > 0 };
  }

  /** Its first operation has data that no other write has. */
  #write(): Request {
    this.#texts += 1;
    const node = { path: this.#pick(paths), data: `${this.process.name}-${this.#texts}` };
    const set: Request = { op: 'setData', ...node, version: this.#pick([-1, -1, -1, 0, 1]) };
    switch (this.#rng.below(6)) {
      case 0:
      case 1:
        return { op: 'create', ...node, flags: node.path === '/a' ? 0 : this.#pick([0, 1, 1, 3]) };
      case 2:
        return { op: 'multi', ops: [set, { op: 'delete', path: this.#pick(paths) }] };
      default:
        return set;
    }
  }

  #send(request: Request, succeeded?: (answer: Answer) => void): void {
    const check = (this.#checker as ZooKeeperChecker).asked(request);
    if (this.#link === null) return;
    this.#open += 1;
    this.#link.send(request, (answer) => {
      this.#open -= 1;
      this.#receivedAt = this.process.monotonicMillis();
      this.#world.checkers.check(() => check(answer));
      if (answer.error === 0) succeeded?.(answer);
    });
  }

  #dial(): void {
    if (this.#isDialling) return;
    const { process } = this;
    const { network, trace, marks } = this.#world;
    const address = this.#pick(this.#world.addresses());
    this.#isDialling = true;
    network.dial({ host: this.#host, process }, address, 'zookeeper', dialMillisMax, (end) => {
      this.#isDialling = false;
      if (end === null) return;
      trace.event(`${process.name} connects to ${address}`);
      const own = { session: this.#session, lastZxid: this.#checker?.lastZxid ?? 0 };
      const timeoutMillis = this.#pick(timeouts);
      const link = new ZkClient(new SimSocket(end, network), { ...own, timeoutMillis });
      this.#link = link;
      this.#expectsClose = false;
      this.#receivedAt = process.monotonicMillis();
      link.onEvent = (event) => this.#world.checkers.check(() => this.#checker?.event(event));
      link.onSession = (session) => {
        if (session !== null) this.#world.checkers.check(() => this.#connected(link, session));
      };
      link.onClose = () => {
        this.#link = null;
        const isExpected = link.session === null || this.#expectsClose || this.#hasSynced;
        if (!isExpected) marks.hit('zookeeper connection lost');
      };
    });
  }

  #connected(link: ZkClient, session: Session): void {
    const { checkers, marks, zooKeeper } = this.#world;
    const { znodes } = checkers.model;
    const [{ name }, id] = [this.process, Number(this.#session?.id ?? session.id)];
    if (session.id === 0n) {
      demand(!znodes.sessions.has(id), () => `${name} is told that live session ${id} has expired`);
      marks.hit(this.#wasSilent ? 'zookeeper session ended' : 'zookeeper session lost');
      this.#session = null;
      this.#checker = null;
      this.#expectsClose = true;
      return link.close();
    }
    demand(Number(session.id) === id, () => `${name} gets session ${session.id}, not ${id}`);
    if (this.#checker === null) {
      this.#session = session;
      this.#checker = new ZooKeeperChecker(name, znodes, id, zooKeeper.trustsClocks);
      this.#wasSilent = false;
      return;
    }
    const checker = this.#checker;
    const { missedEvents } = checker;
    this.#send(checker.setWatches(), () => {
      if (checker.missedEvents > missedEvents) marks.hit('zookeeper event found after a move');
    });
  }

  #pick<T>(of: readonly T[]): T {
    return of[this.#rng.below(of.length)] as T;
  }
}
