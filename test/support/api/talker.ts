/**
 * A client of Batch for tests, at a cluster in memory.
 */

import type { ErrorInfo } from '../../../src/core/base/errors.ts';
import type { QuorateOptions } from '../../../src/service/api/quorate/quorate-api.ts';
import { encodeCommand } from '../../../src/service/state/commands/command-codec.ts';
import { MemoryCluster } from '../client/memory-cluster.ts';
import { type MemoryStream, streamPair } from '../client/memory-stream.ts';
import { FakeClock } from '../fake-clock.ts';
import { rootClient } from './api-front.ts';
import { type BatchCall, BatchLine, call } from './batch-line.ts';

/** A client with a session, and its cluster. */
export class Talker extends BatchLine {
  readonly clock: FakeClock;
  readonly cluster: MemoryCluster;
  readonly near: MemoryStream;
  readonly far: MemoryStream;
  readonly session: number;
  #sequence = 0;

  constructor(
    options: Partial<QuorateOptions> = {},
    addresses: readonly string[] = ['a:1', 'b:1'],
    client = rootClient,
  ) {
    const clock = new FakeClock();
    const [near, far] = streamPair(clock);
    super(near);
    [this.clock, this.near, this.far] = [clock, near, far];
    this.cluster = new MemoryCluster(clock, addresses, options);
    this.replica.execute(encodeCommand({ op: 'registerSession' }), () => undefined);
    this.session = this.cluster.machine.appliedIndex;
    this.front.accept(far, client);
  }

  get front() {
    return this.#server.front;
  }

  get replica() {
    return this.#server.replica;
  }

  get #server() {
    const server = this.cluster.servers.get('a:1');
    if (!server) throw new Error('no server');
    return server;
  }

  /** Comes to the same server now, and says this. */
  anotherClient(...calls: BatchCall[]): BatchLine {
    const [near, far] = streamPair(this.clock);
    const line = new BatchLine(near);
    this.front.accept(far);
    if (calls.length > 0) line.say(...calls);
    return line;
  }

  /** Makes a write the next one of the session. */
  inSession(write: BatchCall): BatchCall {
    return { ...write, session: this.session, sequence: ++this.#sequence, acknowledgedBelow: 1 };
  }

  append(id: number, ...records: string[]): BatchCall {
    return this.inSession(call(id, 'append', { records: records.map((one) => Buffer.from(one)) }));
  }

  async settle(): Promise<void> {
    await this.clock.elapse(1);
  }

  /** Says this. @returns the results that have come since the last time */
  async exchange(...calls: BatchCall[]) {
    if (calls.length > 0) this.say(...calls);
    await this.clock.elapse(2);
    return this.results.splice(0);
  }
}

/** The message that sends a client away, as the client decodes it. */
export function goAwayOf(error: ErrorInfo, addresses: readonly string[]) {
  const hints = { expected: null, retryAfterMillis: null, leader: null };
  return { error: { ...hints, ...error }, addresses, isStopping: false };
}
