/**
 * Simulated clients: the real client library over the simulated network, each client in its own
 * process. A client sends requests without waiting for earlier replies, and passes every reply to
 * the checks.
 */

import type { ErrorCode } from '../../../src/core/base/errors.ts';
import { Rng } from '../../../src/core/base/rng.ts';
import type { Index } from '../../../src/core/raft/types.ts';
import { type Client, createClient } from '../../../src/service/client/client.ts';
import { ClientCore } from '../../../src/service/client/core.ts';
import { resolveOptions } from '../../../src/service/client/options.ts';
import type { CallOptions, Data } from '../../../src/service/client/types/calls.ts';
import { questionOf } from '../../support/client/transaction-words.ts';
import type { ClientChecker, Since } from '../checkers/client-checker.ts';
import { type Asked, gotReply, type History } from '../checkers/history.ts';
import type { KeyReply } from '../checkers/key-history.ts';
import type { Network } from '../env/network.ts';
import { simDialer } from '../env/sim-dialer.ts';
import type { SimProcess } from '../env/sim-process.ts';
import type { Marks } from '../marks.ts';
import { textOf } from '../models/machine-model.ts';
import type { WorkloadKnobs } from '../swarm.ts';
import type { Trace } from '../trace.ts';
import { BulkWork } from './bulk-work.ts';
import { KeyWork } from './key-work.ts';
import { LeaseWork } from './lease-work.ts';
import { type Failed, OpenCalls } from './open-calls.ts';
import { followPlainly } from './plain-follow.ts';
import { StreamWork } from './stream-work.ts';
import { WatchWork } from './watch-work.ts';

/** Maximum number of pending calls of one client. */
const openMax = 16;

const clientQueueBytesMax = 1 << 20;

/** Dependencies of a client. */
export interface WorkloadDeps {
  readonly process: SimProcess;
  readonly host: number;
  readonly network: Network;
  readonly rng: Rng;
  /** Random stream for its work on streams with rules. */
  readonly streamRng: Rng;
  /** Random stream for its transactions. */
  readonly keyRng: Rng;
  /** Random stream for its leases. */
  readonly leaseRng: Rng;
  readonly watchRng: Rng;
  readonly validate: ClientChecker;
  readonly marks: Marks;
  readonly trace: Trace;
  readonly history: History;
  readonly targets: readonly string[];
  /** Null: the first cluster that the client reaches. */
  readonly clusterId: string | null;
  /** True time, milliseconds. */
  readonly now: () => number;
  /** The highest index committed by any member. */
  readonly commitMax: () => Index;
  /** Runs a check. A violation ends the world. */
  readonly check: (work: () => void) => void;
  /** Called when a client has sent requests. */
  readonly asked: (client: SimClient) => void;
}

/** The consistency of a read, and how recent its answer must be. */
export interface KindOfRead {
  readonly consistency: 'linearizable' | 'stale';
  readonly since: Since;
}

/** A simulated client. */
export class SimClient {
  readonly name: string;
  readonly #knobs: WorkloadKnobs;
  readonly #deps: WorkloadDeps;
  readonly #client: Client;
  readonly #calls: OpenCalls;
  readonly #streamWork: StreamWork;
  readonly #keyWork: KeyWork;
  readonly #bulkWork: BulkWork | null;
  readonly #leaseWork: LeaseWork;
  readonly #watchWork: WatchWork;
  #number = 0;
  #isResting = false;
  /** Index of the last entry whose effect the client has seen. Later reads must include it. */
  #seenIndex: Index = 0;
  /** The last revision seen of each key, for conditional writes. */
  readonly #revisions = new Map<string, number>();
  #address = '';

  constructor(name: string, knobs: WorkloadKnobs, deps: WorkloadDeps) {
    this.name = name;
    this.#knobs = knobs;
    this.#deps = deps;
    const { timeoutMillis, attemptTimeoutMillis, inflightCommandsMax } = knobs;
    const { groupRecordsMax, preferLeader } = knobs;
    const settings = resolveOptions({
      targets: deps.targets,
      clusterId: deps.clusterId,
      timeoutMillis,
      attemptTimeoutMillis,
      inflightCommandsMax,
      groupRecordsMax,
      preferLeader,
    });
    const rng = new Rng(deps.rng.uint32());
    const dialer = simDialer(deps, deps.network, clientQueueBytesMax);
    const core = new ClientCore(settings, { dialer, clock: deps.process, rng });
    this.#client = createClient(core);
    this.#calls = new OpenCalls(name, deps, (answer) => {
      this.#seenIndex = Math.max(this.#seenIndex, deps.validate.shownBy(answer));
    });
    const texts = (count: number): string[] => this.#texts(count);
    const kind = (): KindOfRead => this.#kindOfRead();
    const { validate, marks, check, streamRng } = deps;
    const parts = { client: this.#client, calls: this.#calls, validate, marks, check, texts, kind };
    this.#streamWork = new StreamWork(knobs.ruledStreams, streamRng, parts);
    const { now, commitMax, keyRng } = deps;
    this.#leaseWork = new LeaseWork(knobs, deps.leaseRng, parts);
    const leases = () => this.#leaseWork.held;
    const keyParts = { ...parts, now, commitMax, leases };
    this.#keyWork = new KeyWork(keyRng, keyParts);
    this.#bulkWork = knobs.hasBulkWork === true ? new BulkWork(keyRng, keyParts, core) : null;
    const store = () => validate.store;
    const watching = { ...parts, process: deps.process, store };
    this.#watchWork = new WatchWork(knobs.hasWatches, deps.watchRng, watching);
  }

  /** The cluster of the client; null: it has not reached one yet. */
  get clusterId(): string | null {
    return this.#client.clusterId;
  }

  /** Number of pending calls. */
  get open(): number {
    return this.#calls.count;
  }

  /** Whether its writes are done in the order of its calls. */
  get isOrdered(): boolean {
    return this.#calls.isOrdered;
  }

  start(): void {
    this.#next();
    const { rng, validate, marks, check } = this.#deps;
    const follow = { client: this.#client, validate, marks, check };
    if (rng.below(3) === 0) followPlainly(this.#stream(), follow);
    this.#streamWork.start();
  }

  /** Sends no more requests. Pending calls end by themselves. */
  rest(): void {
    this.#isResting = true;
    this.#leaseWork.rest();
    this.#watchWork.rest();
  }

  /** Ends the process immediately. The outcome of pending calls stays unknown. */
  die(): void {
    const { process, network } = this.#deps;
    process.end();
    network.processEnded(process, false);
    this.#leaseWork.die();
    this.#calls.lose();
  }

  /** A revision that one of its watches still has to deliver; null: none. */
  get owed(): number | null {
    return this.#watchWork.owed;
  }

  /** How long the client still considers a lease valid, milliseconds. */
  believedMillis(lease: number): number {
    return this.#leaseWork.believedMillis(lease);
  }

  /** The current or last server of the client. */
  get address(): string {
    return this.#client.address;
  }

  /** The number of its machine. */
  get host(): number {
    return this.#deps.host;
  }

  /** Appends one record with a long timeout. `done` is called when it is acknowledged. */
  appendAtLast(done: () => void): void {
    this.#append(['last'], 600_000, done);
  }

  /** Reads every stream from beginning to end. */
  readAll(done: () => void): void {
    const readOn = (number: number, fromSeq: number): void => {
      if (number >= this.#knobs.streams) return done();
      const then = (next: number, end: number): void => {
        if (next < end) readOn(number, next);
        else readOn(number + 1, 1);
      };
      const range = { fromSeq, limit: 500 };
      this.#readFrom(`stream${number}`, range, then, () => readOn(number, fromSeq));
    };
    readOn(0, 1);
  }

  /** The calls for maintenance. */
  get operator(): Pick<Client, 'drain' | 'undrain' | 'canStop'> {
    return this.#client;
  }

  /** Removes a member, as an operator would. */
  remove(nameOrId: string): void {
    this.#client.removeMember(nameOrId, { timeoutMillis: 20_000 }).catch(() => {});
  }

  /** Removes a member gracefully. */
  leave(nameOrId: string): void {
    const { marks } = this.#deps;
    const done = () => marks.hit('member left in order');
    this.#client.leave(nameOrId, { timeoutMillis: 20_000 }).then(done, () => {});
  }

  transfer(): void {
    const { marks } = this.#deps;
    this.#client.transferLeader('', { timeoutMillis: 5000 }).then(
      () => marks.hit('leader transferred'),
      () => {},
    );
  }

  #next(): void {
    const { process, rng } = this.#deps;
    const pause = rng.below(2 * this.#knobs.pauseMillis) + 1;
    process.after(pause, () => {
      if (this.#isResting) return;
      for (let burst = rng.below(8) === 0 ? 5 : 1; burst > 0; burst--) {
        if (this.open < openMax) this.#ask();
        if (this.open < openMax) this.#streamWork.ask();
        if (this.open < openMax) this.#keyWork.ask();
        if (this.open < openMax) this.#bulkWork?.ask();
        if (this.open < openMax) this.#leaseWork.ask();
        this.#watchWork.ask();
      }
      this.#deps.asked(this);
      this.#next();
    });
  }

  #ask(): void {
    const { rng } = this.#deps;
    const { address } = this.#client;
    if (address !== this.#address && this.#address !== '') {
      this.#deps.marks.hit('client moved to another server');
    }
    this.#address = address;
    switch (rng.below(12)) {
      case 0:
      case 1:
      case 2:
        return this.#append(this.#texts(1));
      case 3:
        return this.#append(this.#texts(rng.between(2, 5)));
      case 4:
      case 5:
        return this.#put();
      case 6:
        return this.#delete();
      case 7:
      case 8:
        return this.#get();
      case 9:
        return this.#range();
      default:
        return this.#read();
    }
  }

  #append(texts: readonly string[], timeoutMillis?: number, done?: () => void): void {
    const named = texts[0] === 'last' ? this.#texts(1) : texts;
    const stream = this.#stream();
    const options = { stream, ...(timeoutMillis === undefined ? {} : { timeoutMillis }) };
    const { validate, history } = this.#deps;
    const asked = history.askStream(this.host, stream, this.#now(), {
      op: 'append',
      records: named,
    });
    const call = lent(named, (given) => {
      const [only] = given;
      return given.length === 1 && only !== undefined
        ? this.#client.append(only, options).then(({ seq, index }) => ({ firstSeq: seq, index }))
        : this.#client.appendBatch(given, options);
    });
    this.#when(
      call,
      ({ firstSeq, index }) => {
        validate.appended(stream, named, firstSeq, index);
        asked.reported(this.#now(), { kind: 'appended', firstSeq });
        this.#deps.trace.number(index);
        done?.();
      },
      (isSure) => {
        for (const text of named) validate.failed(text, isSure);
        if (isSure) asked.rejected();
      },
    );
  }

  #put(): void {
    const { validate, history } = this.#deps;
    const key = this.#key();
    const [value = ''] = this.#texts(1);
    const condition = this.#condition(key);
    const expected = condition.expectedModRevision ?? null;
    const asked = history.askKey(this.host, key, this.#now(), { op: 'put', value, expected });
    this.#when(
      lent([key, value], ([named = '', given = '']) => this.#client.put(named, given, condition)),
      (result) => {
        validate.put(key, value, result);
        asked.reported(this.#now(), { kind: 'put', revision: result.revision });
        this.#revisions.set(key, result.revision);
      },
      (isSure, { code }) => {
        validate.failed(value, isSure);
        this.#writeFailed(asked, isSure, code);
      },
    );
  }

  #delete(): void {
    const key = this.#key();
    const condition = this.#condition(key);
    const expected = condition.expectedModRevision ?? null;
    const { history } = this.#deps;
    const asked = history.askKey(this.host, key, this.#now(), { op: 'delete', expected });
    this.#when(
      this.#client.delete(key, condition),
      ({ count, revision }) => {
        asked.reported(this.#now(), { kind: 'deleted', revision, count: count === 0 ? 0 : 1 });
        this.#revisions.delete(key);
      },
      (isSure, { code }) => this.#writeFailed(asked, isSure, code),
    );
  }

  #writeFailed(asked: Asked<KeyReply>, isSure: boolean, code: ErrorCode): void {
    if (code === 'CONFLICT') asked.reported(this.#now(), { kind: 'conflict' });
    else if (isSure) asked.rejected();
    else asked.unknown();
  }

  #get(): void {
    const { validate, history } = this.#deps;
    const key = this.#key();
    const { consistency, since } = this.#kindOfRead();
    const begun = this.#now();
    const asked = since.isStale ? null : history.askKey(this.host, key, begun, { op: 'get' });
    const call = lent([key], ([named = '']) => this.#client.get(named, { consistency }));
    this.#when(call, (found) => {
      validate.got(key, found, since);
      asked?.reported(this.#now(), gotReply(found));
      this.#revisions.set(key, found?.modRevision ?? 0);
    });
  }

  #range(): void {
    const { consistency, since } = this.#kindOfRead();
    const limit = this.#deps.rng.between(1, 10);
    this.#when(this.#client.range({ prefix: '' }, { consistency, limit }), (result) => {
      this.#deps.validate.ranged(questionOf({ prefix: '' }, { limit }), result, since);
    });
  }

  #read(): void {
    const { rng } = this.#deps;
    const range = { fromSeq: rng.between(1, 200), limit: rng.between(1, 50) };
    this.#readFrom(this.#stream(), range, () => {});
  }

  /** @param then receives the start of the next read and the end of the stream. */
  #readFrom(
    stream: string,
    { fromSeq, limit }: { readonly fromSeq: number; readonly limit: number },
    then: (next: number, end: number) => void,
    failed: () => void = () => {},
  ): void {
    const { validate, history } = this.#deps;
    const { consistency, since } = this.#kindOfRead();
    const call = { op: 'read', fromSeq } as const;
    const asked = since.isStale ? null : history.askStream(this.host, stream, this.#now(), call);
    const options = { stream, from: fromSeq, limit, consistency };
    this.#when(
      this.#client.read(options),
      (result) => {
        const { records, nextSeq } = result;
        validate.read(stream, fromSeq, result, since);
        const texts = records.map(({ data }) => textOf(data));
        asked?.reported(this.#now(), { kind: 'records', records: texts, nextSeq });
        then(fromSeq + records.length, nextSeq);
      },
      failed,
    );
  }

  #kindOfRead(): KindOfRead {
    const isStale = !this.#isResting && this.#deps.rng.below(4) === 0;
    if (isStale) return { consistency: 'stale', since: { index: this.#seenIndex, isStale } };
    return { consistency: 'linearizable', since: { index: this.#deps.commitMax(), isStale } };
  }

  #condition(key: string): CallOptions & { expectedModRevision?: number } {
    const { rng } = this.#deps;
    if (rng.below(2) === 0) return {};
    return { expectedModRevision: this.#revisions.get(key) ?? 0 };
  }

  #when<T>(call: Promise<T>, done: (result: T) => void, failed?: Failed): void {
    this.#calls.when(call, done, failed);
  }

  #texts(count: number): string[] {
    return Array.from({ length: count }, () => {
      this.#number += 1;
      const size = this.#deps.rng.below(20) === 0 ? 600 : this.#deps.rng.below(30);
      return `${this.name}-${this.#number}-${'x'.repeat(size)}`;
    });
  }

  #key(): string {
    return this.#deps.history.key(this.#deps.rng.below(this.#knobs.keys));
  }

  #now(): number {
    return this.#deps.now();
  }

  #stream(): string {
    return `stream${this.#deps.rng.below(this.#knobs.streams)}`;
  }
}

/** Makes a call with texts in buffers that are overwritten as soon as the call has returned. */
function lent<T>(texts: readonly string[], call: (given: readonly Data[]) => T): T {
  const buffers = texts.map((text) => Buffer.from(text));
  const result = call(buffers);
  for (const buffer of buffers) buffer.fill('!');
  return result;
}
