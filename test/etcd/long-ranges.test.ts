/**
 * Ranges that do not fit one read: they come whole and at one revision, with bounded memory.
 */

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { ClientMemory } from '../../src/base/client-memory.js';
import { lengthOf } from '../../src/base/join-bytes.js';
import type { EtcdContext } from '../../src/compat/etcd/etcd-context.js';
import { keyValue } from '../../src/compat/etcd/key-requests.js';
import { LongRanges } from '../../src/compat/etcd/long-ranges.js';
import { RangeResponse } from '../../src/generated/etcdserverpb/kv.js';
import type { GrpcError } from '../../src/grpc/grpc-status.js';
import type { Call } from '../../src/grpc/methods.js';
import { decode, encode } from '../../src/grpc/protobuf.js';
import { wholeRange } from '../../src/machine/commands/built-commands.js';
import type { RangeOp } from '../../src/machine/commands/key-commands.js';
import { Bench, text } from '../machine/fixtures.js';
import { HandClock } from '../replica/hand-clock.js';

const names = 'abcdefghijkl';
const value = new Uint8Array(1_000_000);

/** A server with three pages of keys, and memory for one of them. */
function server() {
  const [bench, clock] = [new Bench(), new HandClock()];
  const { machine } = bench;
  const put = (key: string, value: Uint8Array) =>
    bench.apply({ op: 'put', key: text(key), value, lease: 0, prevKv: false, tag: null });
  for (const name of names) put(name, value);
  const counts = { reads: 0 };
  const readKeys = (op: RangeOp, _: string, answer: (outcome: object) => void): void => {
    counts.reads += 1;
    const result = machine.scanKeys(op).step(Number.POSITIVE_INFINITY) ?? {};
    answer('code' in result ? { ok: false, error: result } : { ok: true, value: { result } });
  };
  const account = new ClientMemory(clock, 45_000_000).open(() => undefined);
  account.authenticate();
  const context = { clock, state: machine, replica: { readKeys } };
  const ranges = new LongRanges(context as unknown as EtcdContext);
  const list = (limit = 0) => {
    const client = Object.assign(new Client(clock), { account });
    const all = wholeRange({ key: text('a'), end: text('z') });
    ranges.answer(
      { ...all, limit, revision: machine.revision },
      client as unknown as Call<object>,
      {
        summary: (more) => ({ more }),
        part: (keys) => encode(RangeResponse, { kvs: keys.map(keyValue) }),
      },
    );
    clock.settle();
    return client;
  };
  /** Rewrites all keys, and removes their old values if nothing holds them. */
  const rewrite = (): void => {
    for (const name of names) put(name, text('new'));
    bench.apply({ op: 'compactKeys', revision: machine.revision, tag: null });
    while (machine.sweep());
  };
  return { clock, counts, list, rewrite, machine };
}

/** A call whose client reads only when it is told to. */
class Client {
  status = '';
  queuedBytes = 0;
  readonly #clock: HandClock;
  readonly #parts: Uint8Array[] = [];
  #announced = { more: false, bytes: 0 };
  #drained = (): void => {};
  #cancelled = (): void => {};

  constructor(clock: HandClock) {
    this.#clock = clock;
  }

  get isClosed(): boolean {
    return this.status !== '';
  }

  onDrained(then: () => void): void {
    this.#drained = then;
  }

  onCancelled(then: () => void): void {
    this.#cancelled = then;
  }

  end(): void {
    this.status = 'ok';
  }

  fail({ message }: GrpcError): void {
    this.status = message;
  }

  beginReply({ more }: { more: boolean }, bytes: number): void {
    this.#announced = { more, bytes };
  }

  sendPart(part: Uint8Array): void {
    this.#parts.push(part);
    this.queuedBytes += part.length;
  }

  leave(): void {
    this.status = 'cancelled';
    this.#cancelled();
    this.#clock.settle();
  }

  /** Reads to the end. @returns the keys that have the first value, and `more` */
  readAll(): string {
    while (this.queuedBytes > 0) {
      assert.ok(this.queuedBytes < 5_000_000, 'one page waits at a time');
      this.queuedBytes = 0;
      this.#drained();
      this.#clock.settle();
    }
    assert.equal([this.status, lengthOf(this.#parts)], ['ok', this.#announced.bytes]);
    const { kvs } = decode(RangeResponse, Buffer.concat(this.#parts));
    const old = kvs.filter((pair) => pair.value.length === value.length);
    return `${Buffer.concat(old.map(({ key }) => key))} ${this.#announced.more}`;
  }
}

test('pages without memory are read again, at the same revision, as the client reads', () => {
  const { counts, list, rewrite, clock } = server();
  const [whole, limited] = [list(), list(10)];
  assert.is(counts.reads, 6);
  rewrite();
  assert.equal([whole.readAll(), limited.readAll()], [`${names} false`, 'abcdefghij true']);
  assert.equal([counts.reads, clock.waiting], [10, 0]);
});

test('a client that leaves or stops reading lets go of its revision', () => {
  const { list, rewrite, clock, machine } = server();
  const [leaving, silent] = [list(), list()];
  leaving.leave();
  clock.pass(60_000);
  assert.is(silent.status, '');
  clock.pass(12_000);
  assert.match(silent.status, 'stopped reading');
  const old = wholeRange({ key: text('a'), end: null });
  const op: RangeOp = { ...old, revision: machine.revision, page: 'next' };
  rewrite();
  assert.match(JSON.stringify(machine.scanKeys(op).step(1)).slice(0, 100), 'COMPACTED');
});

test.run();
