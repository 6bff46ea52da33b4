/**
 * Ranges that do not fit one read: they come whole and at one revision, with bounded memory.
 */

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import type { EtcdContext } from '../../../../../src/addons/etcd/front/etcd-context.ts';
import { keyValue } from '../../../../../src/addons/etcd/front/key-requests.ts';
import { kvService } from '../../../../../src/addons/etcd/front/kv-service.ts';
import { LongRanges } from '../../../../../src/addons/etcd/front/long-ranges.ts';
import { lengthOf } from '../../../../../src/core/base/encoding/join-bytes.ts';
import { decode, encode, type Writable } from '../../../../../src/core/wire/protobuf.ts';
import {
  RangeRequest,
  RangeResponse,
  RangeStreamResponse,
} from '../../../../../src/proto/generated/etcdserverpb/kv.ts';
import {
  type Account,
  ClientMemory,
} from '../../../../../src/service/api/admission/client-memory.ts';
import type { Call } from '../../../../../src/service/api/grpc/methods.ts';
import type { GrpcError } from '../../../../../src/service/proto/grpc/grpc-status.ts';
import { wholeRange } from '../../../../../src/service/state/commands/built-commands.ts';
import type { RangeOp } from '../../../../../src/service/state/commands/key-commands.ts';
import { FakeClock } from '../../../../support/fake-clock.ts';
import { Bench, text } from '../../../../support/state/fixtures.ts';

const names = 'abcdefghijkl';
const value = new Uint8Array(1_000_000);

/** A server with three pages of keys, and memory for one of them. */
function server() {
  const [bench, clock] = [new Bench(), new FakeClock()];
  const { machine } = bench;
  const put = (key: string, value: Uint8Array) =>
    bench.apply({ op: 'put', key: text(key), value, lease: 0, prevKv: false, tag: null });
  for (const name of names) put(name, value);
  const counts = { reads: 0, barriers: 0 };
  /** Like a server that is busy, it answers in a later turn. */
  const readKeys = (op: RangeOp, consistency: string, answer: (outcome: object) => void): void => {
    counts.reads += 1;
    if (consistency === 'linearizable') counts.barriers += 1;
    clock.afterTurn(() => {
      const result = machine.scanKeys(op).step(Number.POSITIVE_INFINITY) ?? {};
      const value = { result, revision: machine.revision };
      answer('code' in result ? { ok: false, error: result } : { ok: true, value });
    });
  };
  const account = new ClientMemory(clock, 45_000_000).open(() => undefined);
  account.authenticate();
  const context = {
    clock,
    state: machine,
    replica: { readKeys },
    local: { isCurrent: true },
    header: (revision: number) => ({ revision }),
  } as unknown as EtcdContext;
  const ranges = new LongRanges(context);
  /** Begins a call of `RangeStream`. */
  const stream = (fields: Writable<RangeRequest> = {}): StreamClient => {
    const client = new StreamClient(clock, account);
    const request = encode(RangeRequest, { key: text('a'), range_end: text('z'), ...fields });
    kvService(context, ranges).rangeStream.handle(decode(RangeRequest, request), client as never);
    return client;
  };
  const list = (limit = 0) => {
    const client = Object.assign(new Client(clock), { account });
    const all = wholeRange({ key: text('a'), end: text('z') });
    ranges.answer(
      { ...all, limit, revision: machine.revision },
      client as unknown as Call<object>,
      {
        summary: (more) => ({ more }),
        part: ({ keys }) => encode(RangeResponse, { kvs: keys.map(keyValue) }),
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
  /** Rewrites all keys. @returns whether their old values are gone then */
  const holdsNothing = (): boolean => {
    const old = wholeRange({ key: text('a'), end: null });
    const op: RangeOp = { ...old, revision: machine.revision, page: 'next' };
    rewrite();
    return JSON.stringify(machine.scanKeys(op).step(1)).slice(0, 100).includes('COMPACTED');
  };
  return { clock, counts, list, stream, rewrite, holdsNothing, machine, account };
}

/** A call whose client reads only when it is told to. */
class Client {
  status = '';
  queuedBytes = 0;
  readonly #clock: FakeClock;
  readonly #parts: Uint8Array[] = [];
  #announced = { more: false, bytes: 0 };
  #drained = (): void => {};
  #cancelled = (): void => {};

  constructor(clock: FakeClock) {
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
    this.status ||= 'ok';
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

  /** Reads what waits. */
  read(): void {
    this.queuedBytes = 0;
    this.#drained();
    this.#clock.settle();
  }

  /** Reads to the end. @returns the keys that have the first value, and `more` */
  readAll(): string {
    while (this.queuedBytes > 0) {
      assert.ok(this.queuedBytes < 5_000_000, 'one page waits at a time');
      this.read();
    }
    assert.equal([this.status, lengthOf(this.#parts)], ['ok', this.#announced.bytes]);
    const { kvs } = decode(RangeResponse, Buffer.concat(this.#parts));
    const old = kvs.filter((pair) => pair.value.length === value.length);
    return `${Buffer.concat(old.map(({ key }) => key))} ${this.#announced.more}`;
  }
}

/** The same for a stream. What waits for it counts as the memory of its connection. */
class StreamClient extends Client {
  /** The keys of each message, and its other fields. */
  readonly messages: string[] = [];
  readonly #account: Account;

  constructor(clock: FakeClock, account: Account) {
    super(clock);
    this.#account = account;
  }

  mustWait(): boolean {
    return !this.#account.hasRoom();
  }

  send(message: Writable<RangeStreamResponse>): void {
    const bytes = encode(RangeStreamResponse, message);
    const {
      kvs = [],
      header,
      count,
      more,
    } = decode(RangeStreamResponse, bytes).range_response ?? {};
    const old = kvs.filter((pair) => pair.value.length === value.length).map(({ key }) => key);
    const summary = header || count || more ? ` ${header?.revision} ${count} ${more}` : '';
    this.messages.push(`${Buffer.concat(old)}${summary}`);
    this.queuedBytes += bytes.length;
    this.#account.reserve(bytes.length);
  }

  override read(): void {
    this.#account.release(this.queuedBytes);
    super.read();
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
  const { list, holdsNothing, clock } = server();
  const [leaving, silent] = [list(), list()];
  leaving.leave();
  clock.pass(60_000);
  assert.is(silent.status, '');
  clock.pass(12_000);
  assert.match(silent.status, 'stopped reading');
  assert.ok(holdsNothing());
});

test('a stream shows one revision, however slowly it is read, and ends with the summary', () => {
  const { stream, rewrite, holdsNothing, clock, machine, counts } = server();
  const { revision } = machine;
  const [whole, limited] = [stream(), stream({ limit: 3, serializable: true })];
  clock.settle();
  assert.equal([whole.messages, limited.messages, counts.barriers], [['a'], ['a'], 1]);
  rewrite();
  while (!whole.isClosed) {
    clock.pass(59_000);
    for (const client of [whole, limited]) client.read();
  }
  assert.equal(whole.messages, [...'abcdefghijk', `l ${revision} 12 false`]);
  assert.equal(limited.messages, ['a', 'b', `c ${revision} 12 true`]);
  assert.equal([whole.status, limited.status, clock.waiting], ['ok', 'ok', 0]);
  assert.ok(holdsNothing());
});

test('a stream whose client leaves or stops reading lets go of its revision', () => {
  const { stream, holdsNothing, clock } = server();
  const [early, leaving, silent] = [stream(), stream(), stream()];
  early.leave();
  leaving.leave();
  assert.equal([early.messages, leaving.messages, clock.waiting], [[], ['a'], 1]);
  clock.pass(60_000);
  assert.match(silent.status, 'stopped reading');
  assert.ok(holdsNothing());
});

test('a stream fails as compacted if the server needs the space of its revision', () => {
  const { stream, rewrite, clock, machine } = server();
  const client = stream();
  clock.settle();
  machine.keyChanges.endHoldsBefore(Number.POSITIVE_INFINITY);
  rewrite();
  client.read();
  assert.match(client.status, 'has been compacted');
  assert.equal([client.messages, clock.waiting], [['a'], 0]);
});

test('streams that begin at once take only the memory of their client, and all end', () => {
  const { stream, clock, account } = server();
  const clients = Array.from({ length: 40 }, () => stream({ limit: 1 }));
  for (let round = 0; round < 4; round++) {
    clock.settle();
    // The share of one client is 9.8 MB.
    assert.is(Math.floor(account.transitBytes / value.length), 10);
    for (const client of clients.filter(({ queuedBytes }) => queuedBytes > 0)) client.read();
    for (const client of clients.filter(({ isClosed }) => !isClosed)) client.read();
  }
  assert.ok(clients.every(({ status, messages }) => status === 'ok' && messages.length === 1));
});

test.run();
