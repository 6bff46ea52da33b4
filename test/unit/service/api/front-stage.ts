/**
 * Two servers with the real front end and the real machine, on a clock that is moved by hand. A
 * plain list stands for the log, and sockets are in memory.
 */

import { createHash, randomBytes } from 'node:crypto';
import { EventEmitter } from 'node:events';
import { ZooKeeperFront } from '../../../../src/addons/zookeeper/front/zookeeper-front.ts';
import type { ZooKeeperSettings } from '../../../../src/addons/zookeeper/front/zookeeper-ports.ts';
import type { ErrorInfo } from '../../../../src/core/base/errors.ts';
import type { Log } from '../../../../src/core/base/log.ts';
import { Meters } from '../../../../src/core/base/metrics/meters.ts';
import { ClientMemory } from '../../../../src/service/api/admission/client-memory.ts';
import type { ReplicaApi } from '../../../../src/service/serving/api.ts';
import { decodeCommand } from '../../../../src/service/state/commands/command-codec.ts';
import type { Command, Reply } from '../../../../src/service/state/commands/commands.ts';
import { Machine } from '../../../../src/service/state/machine.ts';
import { MachineRestoring } from '../../../../src/service/state/restoring.ts';
import { testGate } from '../../../support/api/test-gate.ts';
import { FakeClock } from '../../../support/fake-clock.ts';
import { base } from '../../../support/state/fixtures.ts';
import { timeCheckpoint } from '../../../support/state/time-checkpoint.ts';
import { digestOf } from '../../../support/zookeeper/random-requests.ts';
import { type Answer, type Hello, ZkClient } from '../../../support/zookeeper/zk-client.ts';
import type { Request } from '../../../support/zookeeper/zk-codec.ts';

/** One end of a connection. What is written arrives at the end of the turn. */
export class MemorySocket extends EventEmitter {
  other: MemorySocket = this;
  destroyed = false;
  isPaused = false;
  readonly #clock: FakeClock;
  readonly #unread: Uint8Array[] = [];

  constructor(clock: FakeClock) {
    super();
    this.#clock = clock;
  }

  write(bytes: Uint8Array): boolean {
    this.other.#unread.push(bytes);
    this.#clock.afterTurn(() => this.other.#read());
    return !this.other.isPaused;
  }

  setNoDelay(): void {}

  pause(): void {
    this.isPaused = true;
  }

  resume(): void {
    this.isPaused = false;
    this.#clock.afterTurn(() => this.#read());
  }

  destroySoon(): void {
    this.destroy();
  }

  destroy(): void {
    if (this.destroyed) return;
    this.destroyed = true;
    this.#clock.afterTurn(() => {
      this.emit('close');
      this.other.destroy();
    });
  }

  #read(): void {
    if (this.#unread.length === 0) return;
    while (!this.isPaused && !this.destroyed && this.#unread.length > 0) {
      this.emit('data', this.#unread.shift());
    }
    if (this.#unread.length === 0) this.other.emit('drain');
  }
}

type Settings = Partial<ZooKeeperSettings> & { readonly memoryBytes?: number };

/** One server. */
export class StageServer {
  readonly front: ZooKeeperFront;
  readonly memory: ClientMemory;
  machine = new Machine(base);
  /** While it is true, the server applies no entries. */
  isBehind = false;
  /** Since when it has no leader; null: it has one. Its commands then get no answer. */
  cutOffAt: number | null = null;
  isDrained = false;
  /** The leader's answer to the next write. */
  rejection: ErrorInfo | null = null;
  /** How many linearizable reads were asked for, and those that wait while it is behind. */
  barriers = 0;
  readonly #waitingReads: (() => void)[] = [];
  readonly #stage: FrontStage;

  constructor(stage: FrontStage, settings: Settings) {
    const { clock, log } = stage;
    const limits = { requestBytesMax: 0xf_ffff, connectionsMax: 100 };
    this.#stage = stage;
    this.memory = new ClientMemory(clock, settings.memoryBytes);
    this.front = new ZooKeeperFront(
      { timeoutMillisMin: 4000, timeoutMillisMax: 40_000, ...limits, ...settings },
      {
        ...{ clock, log, meters: stage.meters, randomBytes, describe: () => ({}) },
        hash: (algorithm, bytes) => createHash(algorithm).update(bytes).digest(),
        authorizer: () => authorizer(),
        memory: this.memory,
        superDigest: digestOf('root:secret'),
        saslUsers: new Map([['chris', 'secret']]),
      },
    );
    const replica: Partial<ReplicaApi> = {
      isStateFull: false,
      readKeys: (_op, _consistency, answer) => {
        this.barriers += 1;
        this.#waitingReads.push(() => answer({ ok: true, value: {} as never }));
        if (!this.isBehind) this.#answerReads();
      },
      onAuthChanged: () => () => undefined,
      execute: (bytes, answer) => clock.afterTurn(() => this.#execute(bytes, answer)),
      whenApplied: (index, answer) => {
        answer(index <= this.machine.appliedIndex ? null : { code: 'BEHIND', message: 'behind' });
      },
      leaderless: () => {
        if (this.cutOffAt === null) return null;
        return { millis: clock.monotonicMillis() - this.cutOffAt, lastLeader: null };
      },
      status: () => ({ members: [{}], configurationIndex: 1, appliedIndex: 1 }) as never,
    };
    Object.defineProperty(replica, 'znodes', { get: () => this.machine.znodes });
    Object.defineProperty(replica, 'isDrained', { get: () => this.isDrained });
    Object.defineProperty(replica, 'auth', { get: () => this.machine.auth });
    const authorizer = testGate(replica as ReplicaApi, clock);
    authorizer().local.start();
    this.front.serve(replica as ReplicaApi);
  }

  /** Opens a connection. @returns the client's end. */
  dial(): MemorySocket {
    const [near, far] = [new MemorySocket(this.#stage.clock), new MemorySocket(this.#stage.clock)];
    [near.other, far.other] = [far, near];
    const identities = [{ scheme: 'ip', id: '10.0.0.1' }];
    const path = { isOnThisHost: false, usesTls: false };
    this.front.accept(far, { ...path, remoteAddress: '10.0.0.1:1', identities });
    return near;
  }

  connect(hello: Hello = {}): ZkClient {
    const client = new ZkClient(this.dial(), hello);
    this.#stage.clock.settle();
    return client;
  }

  /** Applies the entries that it lacks, unless it is behind. */
  catchUp(): void {
    const { machine } = this;
    while (!this.isBehind && this.cutOffAt === null) {
      const command = this.#stage.commands[machine.appliedIndex - base.index];
      if (command === undefined) return this.#answerReads();
      machine.apply({ index: machine.appliedIndex + 1, term: 1, timeMillis: 1 }, command);
    }
  }

  #answerReads(): void {
    for (const answer of this.#waitingReads.splice(0)) answer();
  }

  /** Replaces its machine by a snapshot of the leader's. */
  install(): void {
    const frozen = this.#stage.leader.freeze();
    const restoring = new MachineRestoring(frozen);
    for (const row of { [Symbol.iterator]: () => frozen.rows }) restoring.take(row);
    this.machine = restoring.finish();
    this.isBehind = false;
  }

  #execute(bytes: Uint8Array, answer: Parameters<ReplicaApi['execute']>[1]): void {
    if (this.cutOffAt !== null) return;
    const command = decodeCommand(bytes);
    const error = command.op === 'writeZnodes' ? this.rejection : null;
    if (error !== null) {
      this.rejection = null;
      return answer({ ok: false, error });
    }
    const value = this.#stage.commit(command);
    answer({ ok: true, value, entry: { index: this.#stage.leader.appliedIndex, term: 1 } });
  }
}

export class FrontStage {
  readonly clock = new FakeClock();
  readonly meters = new Meters(this.clock);
  readonly commands: Command[] = [];
  readonly leader = new Machine(base);
  readonly warnings: string[] = [];
  readonly log: Log = {
    debug: () => {},
    info: () => {},
    warn: (_, event) => void this.warnings.push(event),
    // Thrown in the next turn, because the front end catches errors.
    error: (fields) => {
      this.clock.afterTurn(() => {
        throw new Error(JSON.stringify(fields));
      });
    },
  };
  readonly one: StageServer;
  readonly two: StageServer;

  constructor(settings: Settings = {}) {
    this.one = new StageServer(this, settings);
    this.two = new StageServer(this, settings);
  }

  commit(command: Command): Reply {
    this.commands.push(command);
    const meta = { index: this.leader.appliedIndex + 1, term: 1, timeMillis: 1 };
    const reply = this.leader.apply(meta, command);
    this.one.catchUp();
    this.two.catchUp();
    return reply;
  }

  /** Sends requests in one turn. @returns their answers; later ones are added when they come. */
  ask(client: ZkClient, ...requests: readonly Request[]): Answer[] {
    const answers: Answer[] = [];
    for (const request of requests) client.send(request, (answer) => answers.push(answer));
    this.clock.settle();
    return answers;
  }

  /** Lets time pass, for the servers and for leases. */
  pass(millis: number): void {
    for (let passed = 0; passed < millis; passed += 50) {
      this.clock.pass(50);
      this.commit(timeCheckpoint(this.clock.monotonicMillis()));
      this.clock.settle();
    }
  }
}
