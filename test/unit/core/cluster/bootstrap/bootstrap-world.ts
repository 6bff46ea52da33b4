/**
 * A world for bootstraps: servers with disks of their own, links that come and go, messages lost,
 * doubled and late, crashes between a write and its answer, wiped directories; time is a number. It
 * checks after every step: an incarnation signs once, a signature leaves after it is on disk,
 * "never" is kept, and no two records that all have signed name a common server.
 */

import { createHash } from 'node:crypto';
import * as assert from 'uvu/assert';
import { Rng } from '../../../../../src/core/base/rng.ts';
import type { Signer } from '../../../../../src/core/base/signer.ts';
import { Bootstrap } from '../../../../../src/core/cluster/bootstrap/rules/bootstrap.ts';
import type {
  BootstrapInput,
  BootstrapOutput,
} from '../../../../../src/core/cluster/bootstrap/rules/bootstrap-io.ts';
import { BootstrapChecker, type Directory, hash } from './bootstrap-judge.ts';

/** Signatures that only tests believe in. */
export function falseSigner(self: string): Signer {
  const made = (peerId: string, bytes: Uint8Array): Buffer =>
    createHash('sha256').update(peerId).update(bytes).digest();
  return {
    self,
    sign: (bytes) => made(self, bytes),
    verify: (peerId, bytes, signature) => made(peerId, bytes).equals(signature),
  };
}

/** One server. */
export interface Server {
  readonly name: string;
  directory: Directory;
  bootstrap: Bootstrap | null;
  /** Lives are numbered: what an earlier one began does not answer to a later one. */
  run: number;
  isJoining: boolean;
  /** It is down until someone starts it; others that are down come back by themselves. */
  isStopped: boolean;
  version: string;
}

interface Event {
  readonly at: number;
  readonly order: number;
  readonly run: () => void;
}

/** What may go wrong while it goes wrong. Chances in a thousand. */
export interface Chaos {
  readonly loss: number;
  readonly doubling: number;
  /** Every tick, for each server: it goes down, or comes back. */
  readonly crash: number;
  /** Of the crashes, those that leave an empty directory. */
  readonly wipe: number;
  /** Every tick, for each pair: the link is cut, or mended. */
  readonly cut: number;
  /** At each write and each offer: the server goes down with it, half done. */
  readonly crashAtDuty: number;
  /** The longest that a write, or a message, takes, milliseconds. */
  readonly diskMillis: number;
  readonly latencyMillis: number;
}

const calm: Chaos = {
  loss: 0,
  doubling: 0,
  crash: 0,
  wipe: 0,
  cut: 0,
  crashAtDuty: 0,
  diskMillis: 10,
  latencyMillis: 2,
};

/** Another mixture of faults for each seed: rare ones let a bootstrap go far before they strike. */
export function chaosOf(seed: number, wipe: number): Chaos {
  const rng = new Rng(seed);
  const oneOf = (...values: number[]): number => values[rng.below(values.length)] as number;
  return {
    loss: oneOf(0, 50, 300),
    doubling: oneOf(0, 100, 300),
    crash: oneOf(0, 2, 8, 20),
    wipe,
    cut: oneOf(0, 2, 8, 20),
    crashAtDuty: oneOf(0, 20, 100),
    diskMillis: oneOf(5, 100, 500),
    latencyMillis: oneOf(2, 50, 300),
  };
}

const tickMillis = 50;

/** Servers that create a cluster together. */
export class BootstrapWorld {
  readonly servers: Server[];
  readonly expect: number;
  chaos: Chaos = calm;
  /** Whether a cluster can take servers in: a minority of it cannot. */
  hasQuorum = true;
  wipes = 0;
  now = 0;
  readonly #rng: Rng;
  readonly #cut = new Set<string>();
  readonly #events: Event[] = [];
  #order = 0;
  readonly validate = new BootstrapChecker();

  constructor(count: number, expect: number, seed: number) {
    this.#rng = new Rng(seed);
    this.expect = expect;
    this.servers = Array.from({ length: count }, (_, i) => ({
      name: `s${i}`,
      directory: this.#newDirectory(),
      bootstrap: null,
      run: 0,
      isJoining: false,
      isStopped: true,
      version: '1',
    }));
  }

  start(server: Server): void {
    if (server.bootstrap !== null) return;
    const { directory } = server;
    server.run += 1;
    server.isJoining = false;
    server.isStopped = false;
    server.bootstrap = new Bootstrap(
      {
        clusterName: 'test',
        version: server.version,
        self: { peerId: directory.peerId, incarnation: directory.incarnation, name: server.name },
        expect: this.expect,
        clusterId: directory.clusterId,
        signed: directory.signed,
        nonce: this.#hex(),
        marginMillis: 100,
        repeatMillis: 500,
      },
      { signer: falseSigner(directory.peerId), hash },
    );
    for (const other of this.servers) this.#meet(server, other);
    this.#alive(server, tickMillis, () => this.#tick(server));
  }

  crash(server: Server): void {
    if (server.bootstrap === null) return;
    server.bootstrap = null;
    server.run += 1;
    const { peerId } = server.directory;
    for (const other of this.servers) this.#step(other, { type: 'lost', peerId });
  }

  stop(server: Server): void {
    this.crash(server);
    server.isStopped = true;
  }

  wipe(server: Server): void {
    this.crash(server);
    server.directory = this.#newDirectory();
    this.wipes += 1;
  }

  /** Lets time pass. */
  run(millis: number, until: () => boolean = () => false): void {
    const end = this.now + millis;
    let nextChaos = this.now;
    while (this.now < end && !until()) {
      if (this.now >= nextChaos) {
        this.#goWrong();
        nextChaos += tickMillis;
      }
      const next = this.#events[0];
      this.now = Math.min(next?.at ?? end, nextChaos);
      if (next === undefined || next.at > this.now) continue;
      this.#events.shift();
      next.run();
    }
  }

  /** Everything that can work works: all run, all see one another, nothing is lost. */
  heal(): void {
    this.chaos = calm;
    this.#cut.clear();
    for (const server of this.servers) this.start(server);
    for (const one of this.servers) for (const other of this.servers) this.#meet(one, other);
  }

  get clusters(): ReadonlySet<string> {
    return new Set(this.servers.flatMap(({ directory }) => directory.clusterId ?? []));
  }

  get areAllIn(): boolean {
    return this.servers.every(({ directory, bootstrap }) => {
      return bootstrap !== null && directory.clusterId !== null;
    });
  }

  // ---- the world's workings ----

  #newDirectory(): Directory {
    const peerId = `p${this.#hex()}`;
    return { peerId, incarnation: this.#hex(), signed: null, clusterId: null };
  }

  #hex(): string {
    return this.#rng.uint32().toString(16).padStart(8, '0').repeat(2);
  }

  #chance(inThousand: number): boolean {
    return this.#rng.below(1000) < inThousand;
  }

  #later(millis: number, run: () => void): void {
    const event = { at: this.now + millis, order: this.#order++, run };
    const at = this.#events.findLastIndex((each) => each.at <= event.at);
    this.#events.splice(at + 1, 0, event);
  }

  /** Later, if the server lives the same life then. */
  #alive(server: Server, millis: number, run: () => void): void {
    const { run: life } = server;
    this.#later(millis, () => {
      if (server.run === life) run();
    });
  }

  #tick(server: Server): void {
    this.#step(server, { type: 'tick' });
    this.#maybeJoin(server);
    this.#alive(server, tickMillis, () => this.#tick(server));
  }

  #goWrong(): void {
    const { crash, cut } = this.chaos;
    for (const server of this.servers.filter(({ isStopped }) => !isStopped)) {
      // Who is down is so for half a second, more or less.
      if (!this.#chance(server.bootstrap === null ? 100 : crash)) continue;
      if (server.bootstrap === null) this.start(server);
      else this.#down(server);
    }
    for (const [i, one] of this.servers.entries()) {
      for (const other of this.servers.slice(i + 1))
        if (this.#chance(cut)) this.#toggle(one, other);
    }
  }

  #down(server: Server): void {
    if (this.#chance(this.chaos.wipe)) this.wipe(server);
    else this.crash(server);
  }

  #toggle(one: Server, other: Server): void {
    const key = [one.name, other.name].sort().join();
    if (this.#cut.delete(key)) return this.#meet(one, other);
    this.#cut.add(key);
    this.#step(one, { type: 'lost', peerId: other.directory.peerId });
    this.#step(other, { type: 'lost', peerId: one.directory.peerId });
  }

  #areLinked(one: Server, other: Server): boolean {
    const isCut = this.#cut.has([one.name, other.name].sort().join());
    return one !== other && !isCut && one.bootstrap !== null && other.bootstrap !== null;
  }

  #meet(one: Server, other: Server): void {
    this.#shakeHands(one, other);
    this.#shakeHands(other, one);
  }

  #shakeHands(from: Server, to: Server): void {
    if (!this.#areLinked(from, to)) return;
    const { peerId, incarnation, clusterId } = from.directory;
    const { name, version } = from;
    this.#step(to, { type: 'seen', server: { peerId, incarnation, name, version, clusterId } });
  }

  #step(server: Server, input: BootstrapInput): void {
    const outputs = server.bootstrap?.step(input, this.now) ?? [];
    const { run } = server;
    for (const output of outputs) if (server.run === run) this.#perform(server, output);
  }

  #perform(server: Server, output: BootstrapOutput): void {
    const { directory } = server;
    const { peerId } = directory;
    const isLast = output.type !== 'report' && this.#chance(this.chaos.crashAtDuty);
    // It goes down within its task, or just after it.
    if (isLast && this.#chance(500)) this.#alive(server, 0, () => this.#down(server));
    else if (isLast) return this.#down(server);
    switch (output.type) {
      case 'report':
        for (const to of output.to) {
          this.#send(server, to, { type: 'sighted', peerId, sighting: output.sighting });
        }
        return;
      case 'offer':
        this.validate.offered(directory, output.bootstrap);
        return this.#send(server, output.to, {
          type: 'offered',
          peerId,
          bootstrap: output.bootstrap,
        });
      case 'reject': {
        const { recordId, never, reason } = output;
        if (never) this.validate.never(directory, recordId);
        return this.#send(server, output.to, { type: 'rejected', peerId, recordId, never, reason });
      }
      case 'write':
        return this.#disk(
          server,
          () => {
            directory.signed = output.bootstrap;
            this.validate.signed(directory);
            this.validate.clusters(this.servers.map((each) => each.directory));
          },
          () => ({ type: 'written' }),
        );
      case 'renew': {
        const incarnation = this.#hex();
        return this.#disk(
          server,
          () => {
            directory.incarnation = incarnation;
          },
          () => {
            // The others learn of it when they are repeated the handshake.
            for (const other of this.servers) this.#shakeHands(server, other);
            return { type: 'renewed', incarnation, nonce: this.#hex() };
          },
        );
      }
      case 'found':
        return this.#enter(server, output.clusterId, null);
    }
  }

  /** A place on disk; then the others learn of it. */
  #enter(server: Server, clusterId: string, answer: BootstrapInput | null): void {
    const { directory } = server;
    this.#disk(
      server,
      () => {
        assert.ok(directory.clusterId === null || directory.clusterId === clusterId);
        directory.clusterId = clusterId;
        this.validate.clusters(this.servers.map((each) => each.directory));
      },
      () => {
        for (const other of this.servers) this.#shakeHands(server, other);
        return answer;
      },
    );
  }

  /** A write: on disk some time later; a crash on the way leaves it done or not. */
  #disk(server: Server, write: () => void, done: () => BootstrapInput | null): void {
    const { run } = server;
    const { directory } = server;
    const isKept = this.#chance(500);
    this.#later(1 + this.#rng.below(this.chaos.diskMillis), () => {
      if (server.run === run) write();
      else if (isKept && server.directory === directory && server.bootstrap === null) write();
      if (server.run !== run) return;
      this.#alive(server, 1 + this.#rng.below(5), () => {
        const answer = done();
        if (answer !== null) this.#step(server, answer);
      });
    });
  }

  #send(from: Server, toPeer: string, input: BootstrapInput): void {
    const copies = this.#chance(this.chaos.loss) ? 0 : this.#chance(this.chaos.doubling) ? 2 : 1;
    for (let i = 0; i < copies; i++) {
      // Links keep the order; a copy that comes late stands for an older link's.
      const late = i > 0 || this.#chance(this.chaos.doubling) ? this.#rng.below(3000) : 0;
      this.#later(1 + late + this.#rng.below(this.chaos.latencyMillis), () => {
        const to = this.servers.find(({ directory }) => directory.peerId === toPeer);
        if (to !== undefined && (late > 0 || this.#areLinked(from, to))) this.#step(to, input);
      });
    }
  }

  /** The joining server: asks any server in a cluster that it is linked to. */
  #maybeJoin(server: Server): void {
    const { directory, bootstrap } = server;
    if (!this.hasQuorum || bootstrap === null || !bootstrap.mayJoin || server.isJoining) return;
    const host = this.servers.find((other) => {
      return this.#areLinked(server, other) && other.directory.clusterId !== null;
    });
    const clusterId = host?.directory.clusterId;
    if (directory.clusterId !== null || clusterId === null || clusterId === undefined) return;
    server.isJoining = true;
    this.#alive(server, 20 + this.#rng.below(200), () => {
      this.#enter(server, clusterId, { type: 'joined', clusterId });
    });
  }
}
