/**
 * A cluster in memory for tests of client and front: the real machine and the real API
 * over streams that are mere queues. It has one machine, whichever server is asked, and a hook by
 * which a test decides the fate of each command: so it can lose what a real cluster loses.
 */

import * as assert from 'uvu/assert';
import type { Clock } from '../../../src/core/base/clock.ts';
import type { ErrorInfo } from '../../../src/core/base/errors.ts';
import { Rng } from '../../../src/core/base/rng.ts';
import type { Entry } from '../../../src/core/raft/types.ts';
import type { ClientDialer, ClientStream } from '../../../src/core/transport/transport.ts';
import type { OperatorRequest, OperatorResponse } from '../../../src/core/wire/operator-methods.ts';
import { verdictOf } from '../../../src/core/wire/status/verdict.ts';
import type { QuorateOptions } from '../../../src/service/api/quorate/quorate-api.ts';
import { type Client, createClient } from '../../../src/service/client/client.ts';
import { ClientCore, type ClientDeps } from '../../../src/service/client/core.ts';
import { type ConnectOptions, resolveOptions } from '../../../src/service/client/options.ts';
import type {
  ClusterStatus,
  MemberStatus,
  ObservedStatus,
  ReplacedCluster,
  StreamRecord,
} from '../../../src/service/proto/client/client-messages.ts';
import type { CommandOutcome, Outcome, ReplicaApi } from '../../../src/service/serving/api.ts';
import { LeaseManager } from '../../../src/service/serving/leases/lease-manager.ts';
import { RecordReader } from '../../../src/service/serving/reads/record-reader.ts';
import { StreamChanges } from '../../../src/service/serving/reads/stream-changes.ts';
import { decodeCommand, encodeCommand } from '../../../src/service/state/commands/command-codec.ts';
import type { Command, Reply } from '../../../src/service/state/commands/commands.ts';
import { Machine } from '../../../src/service/state/machine.ts';
import { entry } from '../../unit/core/raft/lone-core.ts';
import { ApiFront } from '../api/api-front.ts';
import { testGate } from '../api/test-gate.ts';
import type { MemoryBackup } from './memory-backup.ts';
import { type MemoryStream, streamPair } from './memory-stream.ts';
import { memoryBase, WatchedServer } from './watched-server.ts';

/** What becomes of a command. `lost`: neither done nor answered. `mute`: done, not answered. */
export type Fate = 'done' | 'lost' | 'mute' | ErrorInfo;

const always = (): null => null;

/** Why a server of this cluster has no leader. */
export const noLeader: ErrorInfo = { code: 'NO_LEADER', message: 'most voters are missing' };

interface Server {
  readonly front: ApiFront;
  /** Takes the streams while it `isFull`. */
  readonly fullFront: ApiFront;
  readonly replica: ReplicaApi;
  readonly watched: WatchedServer;
  isUp: boolean;
  /** Takes connections and requests, and says nothing. */
  isPaused: boolean;
  /** Takes connections, and ends them at once. */
  isFull: boolean;
  streams: [MemoryStream, MemoryStream][];
  /** Until when it is at work on the handshakes of those who came before. */
  busyUntilMillis: number;
}

/** The cluster. */
export class MemoryCluster implements ClientDialer {
  readonly clock: Clock;
  readonly machine: Machine;
  readonly servers = new Map<string, Server>();
  /** Null: its servers are in no cluster yet. */
  clusterId: string | null = 'aabbccddeeff0011';
  /** The clusters whose place it took. */
  replaces: readonly ReplacedCluster[] = [];
  /** Every record of the stream `log`, by sequence from 1. */
  readonly records: StreamRecord[] = [];
  readonly applied: Command[] = [];
  readonly dials: string[] = [];
  /** How often a server has made its status. */
  statuses = 0;
  /** What a handshake costs a server, which makes one after the other. */
  handshakeMillis = 0;
  /** How long a server takes to do a command. It shows meanwhile that it lives. */
  commandMillis = 0;
  /** How far away servers are: a dial is accepted, and a request answered, so much later. */
  readonly roundTripMillis = new Map<string, number>();
  /** How long a client takes to look up the name of a server. */
  lookupMillis = 0;
  /** How the status of a member differs from that of a healthy voter. */
  readonly members = new Map<string, Partial<MemberStatus>>();
  /** When each handshake was asked for, and of whom. */
  readonly handshakes: { readonly address: string; readonly atMillis: number }[] = [];
  /** Servers that report it of their disks. */
  readonly fullDisks = new Set<string>();
  /** Servers that have not applied the last entries, and how many of them. What they show is not
   * older for that: only what they say of it. */
  readonly behind = new Map<string, number>();
  /** Servers that know the first configuration alone, that of the first server: they join. */
  readonly joining = new Set<string>();
  leader: string | null;
  /** Who led before, as servers say it while nobody does. */
  lastLeader: string | null = null;
  /** Decides what becomes of a command at a server. */
  fate: (command: Command, address: string) => Fate = () => 'done';
  /** Is in for a read's answer where a test wants an error. */
  readError: ((address: string) => ErrorInfo | null) | null = null;
  /** Why no member can stop; null: all can. */
  whyNotStop: string | null = null;
  readonly asked: string[] = [];
  /** What operators asked, in order. */
  readonly operated: OperatorRequest[] = [];
  #index: number;
  /** What was applied, by index. */
  readonly #log: Map<number, Entry>;
  readonly #reader: RecordReader;
  readonly #leaseManager: LeaseManager;
  #isTicking = false;
  #isStopped = false;
  readonly #changes: StreamChanges;

  /** @param from what it goes on from; null: it begins empty */
  constructor(
    clock: Clock,
    addresses: readonly string[],
    options: Partial<QuorateOptions> = {},
    from: MemoryBackup | null = null,
  ) {
    this.clock = clock;
    this.leader = addresses[0] ?? null;
    this.machine = from?.restored(clock.wallMillis()) ?? new Machine(memoryBase);
    this.#index = this.machine.appliedIndex;
    this.#log = new Map(from?.log);
    this.records.push(...(from?.records ?? []));
    this.#reader = new RecordReader({
      machine: this.machine,
      core: { entriesInMemory: (first, last) => this.#entries(first, last) },
      store: { readRecords: () => assert.unreachable('all of the log is in memory') },
    });
    const value = { machine: this.machine, records: this.#reader };
    this.#changes = new StreamChanges({ clock, serving: () => ({ ok: true, value }) });
    this.#changes.renewed(this.machine);
    this.#leaseManager = new LeaseManager(
      { tickMillis: 10, raft: { idlePauseTicks: 0 } },
      {
        clock,
        // Each command is applied at once.
        core: { lastIndex: 0, electionTimeoutTicks: 60 },
        alarm: { blocksWrites: false },
        machine: this.machine,
        requests: { executeHere: (bytes, answer) => this.#answer(decodeCommand(bytes), answer) },
      },
    );
    this.#leaseManager.roleChanged(true, 1, 1);
    for (const address of addresses) {
      const error = (): ErrorInfo | null => this.readError?.(address) ?? null;
      const watched = new WatchedServer(clock, this.machine, error);
      const replica = this.#replica(address, watched);
      const authorizer = testGate(replica, clock);
      const front = new ApiFront(options, clock, authorizer);
      const fullFront = new ApiFront({ clientsMax: 0, operatorsMax: 10_000 }, clock, authorizer);
      for (const each of [front, fullFront]) each.serve(replica);
      this.servers.set(address, {
        front,
        fullFront,
        replica,
        watched,
        isUp: true,
        isPaused: false,
        isFull: false,
        streams: [],
        busyUntilMillis: 0,
      });
    }
  }

  /** A client of this cluster, at work. */
  client(options: Partial<ConnectOptions> = {}, seed = 7, awaited = (_: boolean) => {}): Client {
    const targets = [...this.servers.keys()];
    const settings = resolveOptions({ targets, preferLeader: false, inOrder: true, ...options });
    const core = new ClientCore(settings, { ...this.deps(seed), awaited });
    core.link.open();
    return createClient(core);
  }

  /** What a client needs of its world. */
  deps(seed: number): ClientDeps {
    return { dialer: this, clock: this.clock, rng: new Rng(seed), processName: `host:${seed}` };
  }

  async dial(address: string, signal: AbortSignal, accepted?: () => void): Promise<ClientStream> {
    this.dials.push(address);
    const server = this.servers.get(address);
    await new Promise<void>((resolve) => this.clock.afterTurn(resolve));
    if (signal.aborted) throw new Error('aborted');
    if (!server?.isUp) throw new Error('connection refused');
    const wayMillis = this.roundTripMillis.get(address) ?? 0;
    const connectMillis = this.lookupMillis + wayMillis;
    if (connectMillis > 0) await new Promise<void>((done) => this.clock.after(connectMillis, done));
    if (signal.aborted) throw new Error('aborted');
    accepted?.();
    if (this.handshakeMillis > 0) await this.#shakeHands(server, address);
    const pair = streamPair(this.clock);
    pair[0].showsRun = () => this.commandMillis > 0 && !server.isPaused;
    pair[0].delayMillis = wayMillis;
    server.streams.push(pair);
    if (!server.isPaused) (server.isFull ? server.fullFront : server.front).accept(pair[1]);
    return pair[0];
  }

  async #shakeHands(server: Server, address: string): Promise<void> {
    const nowMillis = this.clock.monotonicMillis();
    this.handshakes.push({ address, atMillis: nowMillis });
    server.busyUntilMillis = Math.max(nowMillis, server.busyUntilMillis) + this.handshakeMillis;
    const waitMillis = server.busyUntilMillis - nowMillis;
    await new Promise<void>((done) => this.clock.after(waitMillis, done));
    if (!server.isUp) throw new Error('connection reset');
  }

  async stop(): Promise<void> {}

  clientsAt(address: string): number {
    const { front, fullFront } = this.servers.get(address) as Server;
    return front.clients + fullFront.clients;
  }

  /** Breaks every stream of a server. */
  cut(address: string): void {
    const server = this.servers.get(address);
    for (const [near, far] of server?.streams ?? []) {
      near.end('connection reset');
      far.end('connection reset');
    }
    if (server) server.streams = [];
  }

  kill(address: string): void {
    const server = this.servers.get(address);
    if (server) server.isUp = false;
    this.cut(address);
  }

  revive(address: string): void {
    const server = this.servers.get(address);
    if (server) server.isUp = true;
  }

  /** From now on a server applies nothing for its watches, until its `watched` is told to. */
  holdBack(address: string): WatchedServer {
    const { watched } = this.servers.get(address) as Server;
    watched.holdBack(this.#log.values());
    return watched;
  }

  /** Applies a command at once, as if another client or the leader had sent it. */
  apply(command: Command): Reply {
    return this.#apply(command);
  }

  /** A test has applied an entry to the machine by itself. */
  skipIndex(): void {
    this.#index += 1;
  }

  /** Everything that it applied, by index. */
  get log(): ReadonlyMap<number, Entry> {
    return this.#log;
  }

  /** The data of every record, in order. */
  texts(): string[] {
    return this.records.map((record) => Buffer.from(record.data).toString());
  }

  #apply(command: Command): Reply {
    this.#index += 1;
    const term = Math.max(1, this.machine.appliedTerm);
    const meta = { index: this.#index, term, timeMillis: this.clock.wallMillis() };
    const before = this.machine.stream('log')?.nextSeq ?? 1;
    const reply = this.machine.apply(meta, command);
    const after = this.machine.stream('log')?.nextSeq ?? 1;
    this.applied.push(command);
    const applied: Entry = {
      ...meta,
      kind: 'command',
      data: encodeCommand(command),
      configuration: null,
      encoded: null,
    };
    this.#log.set(this.#index, applied);
    this.#leaseManager.applied(applied, reply);
    for (const { watched } of this.servers.values()) watched.applied(applied);
    this.#tick();
    if (command.op === 'append' && after > before) {
      const { index, term, timeMillis } = meta;
      for (const data of command.records) {
        this.records.push({ seq: this.records.length + 1, index, term, timeMillis, data });
      }
    }
    this.clock.afterTurn(() => this.#changes.applied());
    return reply;
  }

  #execute(address: string, bytes: Uint8Array, answer: (outcome: CommandOutcome) => void): void {
    const command = decodeCommand(bytes);
    const fate = this.fate(command, address);
    if (fate === 'lost') return;
    const perform = (): void => {
      if (typeof fate === 'object') this.clock.afterTurn(() => answer({ ok: false, error: fate }));
      else this.#answer(command, fate === 'done' ? answer : () => {});
    };
    if (this.commandMillis === 0) perform();
    else this.clock.after(this.commandMillis, perform);
  }

  #answer(command: Command, answer: (outcome: CommandOutcome) => void): void {
    const value = this.#apply(command);
    const entry = { index: this.#index, term: 1 };
    this.clock.afterTurn(() => answer({ ok: true, value, entry }));
  }

  /** No time passes for leases any more, so that a process with a real clock can end. */
  stopLeases(): void {
    this.#isStopped = true;
  }

  /** Time passes for leases, as long as anything can expire. */
  #tick(): void {
    const { leases } = this.machine;
    const canExpire = leases.hasFresh || Number.isFinite(leases.untilNextEnd(leases.time));
    if (this.#isTicking || this.#isStopped || !canExpire) return;
    this.#isTicking = true;
    this.clock.after(10, () => {
      this.#isTicking = false;
      this.#leaseManager.ticked();
      this.#tick();
    });
  }

  #entries(first: number, last: number): readonly Entry[] {
    return Array.from({ length: last - first + 1 }, (_, at) => {
      const index = first + at;
      return this.#log.get(index) ?? { ...entry(index, 1, ''), kind: 'noop' };
    });
  }

  #replica(address: string, watched: WatchedServer): ReplicaApi {
    const later = <T>(answer: (outcome: Outcome<T>) => void, value: () => T) => {
      this.asked.push(address);
      const error = this.readError?.(address) ?? null;
      this.clock.afterTurn(() =>
        answer(error ? { ok: false, error } : { ok: true, value: value() }),
      );
    };
    const appliedIndex = (): number => this.#index - (this.behind.get(address) ?? 0);
    const clusterId = (): string | null => this.clusterId;
    const { machine } = this;
    const changes = this.#changes;
    return {
      get clusterId() {
        return clusterId();
      },
      memberId: 1,
      roster: { members: { ok: true, value: [] } },
      programs: {
        attach: () => ({ code: 'BAD_REQUEST', message: 'this cluster has no programs' }),
        workloads: () => [],
        watch: () => ({ take: () => null, stop: () => {} }),
      },
      term: 1,
      state: machine,
      usages: () => [],
      znodes: machine.znodes,
      isStateFull: false,
      isDrained: false,
      isStopping: false,
      isBehindSnapshot: false,
      isBehindJoin: false,
      isApplying: false,
      isAuthPending: () => false,
      hasVersion: () => true,
      awaitsVersion: () => false,
      isAuthDue: false,
      details: () => ({
        keys: machine.keyCount,
        streams: machine.streams.size,
        watches: 0,
        diskPercent: null,
        peers: [],
      }),
      get revision() {
        return machine.revision;
      },
      serverHello: () => {
        const { replaces } = this;
        return { server: address, cluster: 'test', clusterId: this.clusterId, replaces };
      },
      readState: (answer) => later(answer, () => machine),
      splitAt: (stream, index, answer) =>
        later(answer, () => {
          const { firstSeq = 1 } = this.machine.stream(stream) ?? {};
          return { firstSeq, nextSeq: this.machine.firstSeqAfter(stream, index) };
        }),
      execute: (bytes, answer) => this.#execute(address, bytes, answer),
      get appliedIndex() {
        return appliedIndex();
      },
      afterReplay: (answer) => answer(null),
      whenApplied: (index, answer) => {
        const message = `${address} has not applied ${index}`;
        const error: ErrorInfo | null =
          index <= appliedIndex() ? null : { code: 'BEHIND', message };
        this.clock.after(error === null ? 0 : 500, () => answer(error));
      },
      auth: null,
      onAuthChanged: () => () => undefined,
      readRecords: (stream, range, _consistency, answer) =>
        later((outcome) => {
          if (outcome.ok) this.#reader.read(stream, range, answer);
          else answer(outcome);
        }, always),
      tail: (stream, _consistency, answer) =>
        later((outcome: Outcome<null>) => {
          const value = this.machine.streams.find(stream)?.state() ?? null;
          const error: ErrorInfo = { code: 'NOT_FOUND', message: 'no such stream' };
          if (!outcome.ok) answer(outcome);
          else answer(value === null ? { ok: false, error } : { ok: true, value });
        }, always),
      streams: (page, _consistency, answer) => later(answer, () => this.machine.streams.list(page)),
      readKeys: (op, _consistency, answer) =>
        later((outcome: Outcome<null>) => {
          if (!outcome.ok) return answer(outcome);
          const { machine } = this;
          const { revision } = machine;
          const all = Number.POSITIVE_INFINITY;
          const result = op.op === 'txn' ? machine.readKeys(op) : machine.scanKeys(op).step(all);
          assert.ok(result !== null, 'a scan without a limit ends in one step');
          if ('code' in result) answer({ ok: false, error: result });
          else if (result.kind === 'range' || result.kind === 'txn') {
            answer({ ok: true, value: { revision, result } });
          }
        }, always),
      lease: ({ lease, withKeys }, _consistency, answer) =>
        later((outcome: Outcome<null>) => {
          const value = this.#leaseManager.status(lease, withKeys);
          const error: ErrorInfo = { code: 'LEASE_NOT_FOUND', message: 'no such lease' };
          if (!outcome.ok) answer(outcome);
          else answer(value === null ? { ok: false, error } : { ok: true, value });
        }, always),
      leases: ({ after, limit }, _consistency, answer) =>
        later(answer, () => {
          const leases = this.machine.leases.list(after, limit);
          return { leases, more: leases.length === limit };
        }),
      backup: (_asked, _consistency, answer) => {
        const message = 'nothing of this is on a disk';
        later((outcome: Outcome<null>) => {
          answer(outcome.ok ? { ok: false, error: { code: 'BAD_REQUEST', message } } : outcome);
        }, always);
      },
      readLog: (_from, answer) => {
        answer({ ok: false, error: { code: 'TRIMMED', message: 'nothing of this is on a disk' } });
      },
      onAppended: (...words) => changes.onAppended(...words),
      readPrefix: (...words) => changes.readPrefix(...words),
      onDeliverable: (...words) => changes.onDeliverable(...words),
      groups: (stream, _consistency, answer) => later(answer, () => machine.groups.list(stream)),
      watches: (listener) => watched.watches.of(listener),
      status: () => {
        const status = this.#status(address);
        return { ...status, verdict: verdictOf(status) };
      },
      isEarly: false,
      leaderless: () => this.#leaderless(),
      longOutages: 0,
      noLeader: () => noLeader,
      operate: (request, answer) =>
        later(answer, () => this.#operate(request as OperatorRequest, address) as never),
      onMemberRequest: () => undefined,
      askMember: (_member, _name, _request, answer) =>
        answer({ ok: true, value: new Uint8Array() }),
      otherAddresses: () => [...this.servers.keys()].filter((other) => other !== address),
    };
  }

  #operate(request: OperatorRequest, address: string): OperatorResponse {
    this.operated.push(request);
    const quorum = { voters: ['a'], alive: ['a'], majority: 1, tolerates: 0, survives: '' };
    switch (request.type) {
      case 'plan':
        return {
          leader: address,
          term: 1,
          configurationIndex: 1,
          outcome: 'rest',
          reason: 'there is no learner to promote',
          evidence: [],
          changes: [],
          now: quorum,
          during: null,
          after: null,
          lags: [],
          removals: [],
        };
      case 'why':
        return { name: request.name, memberId: 1, state: 'voter', lines: ['it votes'] };
      case 'history':
        return { rows: [] };
      case 'getPolicy':
        return { index: 0, settings: [] };
      case 'canStop':
        return {
          canStop: this.whyNotStop === null,
          message: this.whyNotStop ?? `canStop by ${address}`,
        };
      default:
        return { message: `${request.type} by ${address}` };
    }
  }

  #leaderless(): ClusterStatus['self']['leaderless'] {
    return this.leader === null ? { millis: 0, lastLeader: this.lastLeader } : null;
  }

  #status(address: string): ObservedStatus {
    this.statuses += 1;
    const all = [...this.servers.keys()];
    const names = this.joining.has(address) ? all.slice(0, 1) : all;
    const idOf = (name: string) => all.indexOf(name) + 1;
    const leader = this.leader;
    return {
      cluster: 'test',
      clusterId: this.clusterId,
      version: '0.1.0',
      term: 1,
      leader: leader === null ? null : { name: leader, memberId: idOf(leader) },
      commitIndex: this.#index,
      appliedIndex: this.#index,
      lastIndex: this.#index,
      lastTerm: 1,
      faultTolerance: 1,
      hostTolerance: 1,
      zoneTolerance: null,
      joint: false,
      configurationIndex: this.joining.has(address) ? 1 : 2,
      machine: null,
      members: names.map((name) => ({
        name,
        memberId: idOf(name),
        peerId: `peer${idOf(name)}`,
        role: 'voter',
        health: 'alive',
        addresses: [name],
        matchIndex: null,
        silentMillis: 0,
        clockOffsetMillis: 0,
        zone: null,
        tags: {},
        host: null,
        problem: null,
        drained: false,
        disk: this.fullDisks.has(name) ? 'full' : null,
        version: null,
        snapshot: null,
        ...this.members.get(name),
      })),
      otherClusters: [],
      self: {
        name: address,
        memberId: idOf(address),
        peerId: `peer${idOf(address)}`,
        role: leader === address ? 'leader' : 'follower',
        waitingFor: null,
        leaderless: this.#leaderless(),
        alarm: null,
        gossipSent: { frames: 0, bytes: 0 },
        clients: this.clientsAt(address),
        scrub: null,
      },
    };
  }
}
