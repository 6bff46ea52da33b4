/**
 * The load of a trial, within an agent. Clients append at a constant rate, regardless of the
 * cluster's state, and repeatedly read the end of the stream. The load keeps the history: every
 * record is unique, and every operation has its times in the machine's clock. Definitely rejected
 * appends are left out. If one was done nevertheless, the check finds a record that was never
 * appended.
 */

import type { Client } from '../../src/service/client/client.ts';
import type { ConnectOptions } from '../../src/service/client/options.ts';
import type { StreamCall, StreamOperation, StreamReply } from '../sim/checkers/stream-history.ts';
import { type LoadOrder, nowMicros } from './agent-calls.ts';

/** Creates a client. */
export type Connect = (options: ConnectOptions) => Promise<Client>;

const stream = 'log';
/** Longer than any fault of a storm, so that outcomes are known, milliseconds. */
const timeoutMillis = 30_000;
/** Maximum number of pending appends of a client. More are skipped, to limit long cuts. */
const outstandingMax = 500;
const readPauseMillis = 100;
/** A read starts this many records before the last known end. */
const readBehind = 5;
/** Error codes that mean that nothing was done. After all others the outcome is unknown. */
const rejectedForSure: readonly string[] = [
  'NOT_LEADER',
  'NO_LEADER',
  'UNREACHABLE',
  'OVERLOADED',
  'STOPPING',
  'NOT_MEMBER',
];

/** The history of a load, and `LoadOrder.keepsRejected`. */
interface Recording {
  readonly history: StreamOperation[];
  readonly keepsRejected: boolean;
}

/** Runs one operation and adds it to the history. */
async function record(
  { history, keepsRejected }: Recording,
  client: number,
  call: StreamCall,
  work: () => Promise<StreamReply>,
): Promise<void> {
  const begun = nowMicros();
  try {
    const reply = await work();
    history.push({ client, stream, call, reply, begun, ended: nowMicros() });
  } catch (error) {
    const { code } = error as { readonly code?: string };
    const isSure = code !== undefined && rejectedForSure.includes(code);
    if ((isSure && !keepsRejected) || call.op === 'read') return;
    history.push({ client, stream, call, reply: null, begun, ended: null });
  }
}

/** One client of the load. */
class Lane {
  readonly #number: number;
  readonly #client: Client;
  readonly #recording: Recording;
  readonly #outstanding = new Set<Promise<void>>();
  readonly #timer: NodeJS.Timeout;
  readonly #everyMillis: number;
  readonly #begunAt = performance.now();
  /** Number of appends that should have begun so far. */
  #due = 0;
  #appends = 0;
  #end = 1;
  #isClosed = false;
  #onAcknowledged = (): void => {};
  readonly #reading: Promise<void>;

  constructor(number: number, client: Client, recording: Recording, everyMillis: number) {
    this.#number = number;
    this.#client = client;
    this.#recording = recording;
    this.#everyMillis = everyMillis;
    this.#timer = setInterval(() => this.#appendDue(), everyMillis);
    this.#reading = this.#readOn();
  }

  /** Waits until an append that begins after this call is acknowledged. */
  untilAcknowledged(): Promise<void> {
    return new Promise((resolve) => {
      this.#onAcknowledged = resolve;
    });
  }

  /** Starts no more operations and waits for pending ones. */
  async stop(): Promise<void> {
    clearInterval(this.#timer);
    this.#isClosed = true;
    await Promise.all([...this.#outstanding, this.#reading]);
    await this.#client.close();
  }

  /** Makes up for late timers. With one append per timer, the delays would add up. */
  #appendDue(): void {
    const due = Math.floor((performance.now() - this.#begunAt) / this.#everyMillis);
    for (; this.#due < due; this.#due++) this.#append();
  }

  #append(): void {
    if (this.#outstanding.size >= outstandingMax) return;
    this.#appends += 1;
    const data = `client${this.#number}-${this.#appends}`;
    const call: StreamCall = { op: 'append', records: [data] };
    const work = record(this.#recording, this.#number, call, async () => {
      // A caller that begins to wait later must not be told of this append.
      const onAcknowledged = this.#onAcknowledged;
      const { seq } = await this.#client.append(data);
      onAcknowledged();
      return { kind: 'appended', firstSeq: seq };
    }).finally(() => this.#outstanding.delete(work));
    this.#outstanding.add(work);
  }

  async #readOn(): Promise<void> {
    while (!this.#isClosed) {
      const fromSeq = Math.max(1, this.#end - readBehind);
      await record(this.#recording, this.#number, { op: 'read', fromSeq }, async () => {
        const { records, nextSeq } = await this.#client.read({ from: fromSeq, limit: 20 });
        this.#end = nextSeq;
        return { kind: 'records', records: records.map(({ data }) => textOf(data)), nextSeq };
      });
      await new Promise((wake) => setTimeout(wake, readPauseMillis));
    }
  }
}

/** The clients of a load. */
export class Load {
  readonly #history: StreamOperation[] = [];
  readonly #lanes: readonly Lane[];

  private constructor(clients: readonly Client[], order: LoadOrder) {
    const { everyMillis, firstClient = 1, keepsRejected = false } = order;
    const recording = { history: this.#history, keepsRejected };
    this.#lanes = clients.map((one, at) => new Lane(firstClient + at, one, recording, everyMillis));
  }

  /** @throws QuorateError when no server answers. */
  static async start(order: LoadOrder, connect: Connect): Promise<Load> {
    const { targets, clients } = order;
    const connecting = Array.from({ length: clients }, () => connect({ targets, timeoutMillis }));
    return new Load(await Promise.all(connecting), order);
  }

  /** Waits until any client has begun a new append and got its acknowledgement. */
  untilAcknowledged(): Promise<void> {
    return Promise.race(this.#lanes.map((lane) => lane.untilAcknowledged()));
  }

  async stop(): Promise<readonly StreamOperation[]> {
    await Promise.all(this.#lanes.map((lane) => lane.stop()));
    return this.#history;
  }
}

/** Reads up to 5,000 records, as an operation of client 0. */
async function readFrom(client: Client, fromSeq: number): Promise<StreamOperation> {
  const begun = nowMicros();
  const { records, nextSeq } = await client.read({ from: fromSeq, limit: 5000 });
  const texts = records.map(({ data }) => textOf(data));
  const reply = { kind: 'records', records: texts, nextSeq } as const;
  return { client: 0, stream, call: { op: 'read', fromSeq }, reply, begun, ended: nowMicros() };
}

/** Reads from a place in the stream, 0 to 1 of its length. */
export async function readOld(client: Client, place: number): Promise<StreamOperation> {
  const { nextSeq } = await client.read({ from: 1, limit: 1 });
  return readFrom(client, Math.max(1, Math.floor(nextSeq * place)));
}

/** Reads a whole stream, as operations of client 0. */
export async function readAll(client: Client): Promise<readonly StreamOperation[]> {
  const history: StreamOperation[] = [];
  for (let fromSeq = 1; ;) {
    const read = await readFrom(client, fromSeq);
    history.push(read);
    const count = read.reply?.kind === 'records' ? read.reply.records.length : 0;
    if (count === 0) return history;
    fromSeq += count;
  }
}

/** Decodes a record as text. */
export function textOf(data: Uint8Array): string {
  return Buffer.from(data).toString('utf8');
}
