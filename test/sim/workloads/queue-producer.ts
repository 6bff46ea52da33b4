/**
 * The producer of the queue. It keeps its writes with idempotency keys in an outbox that survives
 * its restarts. It repeats each of them until it has a result, and at random long after that: all
 * results must be equal. That no text is stored twice is checked in client-checker.ts.
 *
 * It also writes without idempotency keys: batches of jobs, records with keys, and keys with a time
 * to live. The model checks their replies.
 */

import type { Client } from '../../../src/service/client/client.ts';
import { jobStream, outPrefix } from '../checkers/delivery-checker.ts';
import { demand } from '../checkers/violation.ts';
import type { World } from '../world.ts';
import type { Life, Program } from './queue-program.ts';

/** The stream whose records have keys. */
export const keyedStream = `${outPrefix}keyed`;

/** Longest pause between two writes, milliseconds. The load makes worlds slower. */
const pauseMillisMax = 1200;

/** The same after the end of all faults, and the most pending calls. */
const restMillis = 100;
const openMax = 8;

/** A write with an idempotency key. */
interface Intent {
  readonly name: string;
  readonly write: (client: Client) => Promise<unknown>;
  /** The first result, as JSON; null: there is none yet. */
  result: string | null;
}

/** The producer of the queue. */
export class QueueProducer implements Program {
  readonly #world: World;
  readonly #outbox: Intent[] = [];
  /** The last record of each key, as far as the producer knows. */
  readonly #lastOfKey = new Map<string, number>();
  #number = 0;
  #life: Life | null = null;

  constructor(world: World) {
    this.#world = world;
  }

  start(life: Life): void {
    this.#life = life;
    this.#next(life);
  }

  owed(): string | null {
    const open = this.#outbox.find(({ result }) => result === null);
    if (open !== undefined) return `the write ${open.name} has no result`;
    return (this.#life?.calls.count ?? 0) > 0 ? 'the producer waits for answers' : null;
  }

  #next(life: Life): void {
    const { process, rng, calls, isResting } = life;
    process.after(isResting() ? restMillis : rng.below(pauseMillisMax), () => {
      this.#next(life);
      if (calls.count >= openMax) return;
      const open = this.#outbox.filter(({ result }) => result === null);
      if (calls.count === 0) for (const intent of open.slice(0, openMax)) this.#send(life, intent);
      if (isResting()) return;
      const old = this.#outbox[rng.below(3 * this.#outbox.length + 1)];
      if (old !== undefined) this.#send(life, old);
      if (rng.below(2) === 0) this.#writePlainly(life);
      else if (open.length < openMax) this.#send(life, this.#intend(life));
    });
  }

  #send({ client, calls }: Life, intent: Intent): void {
    calls.when(intent.write(client), (answer) => {
      const result = JSON.stringify(answer);
      intent.result ??= result;
      demand(
        result === intent.result,
        () => `the write ${intent.name} gave ${intent.result}, and its repeat ${result}`,
      );
      this.#world.validate.done += 1;
    });
  }

  #intend({ rng }: Life): Intent {
    const name = this.#text();
    const once = { idempotencyKey: name };
    const job = { stream: jobStream, delayMillis: rng.below(3) === 0 ? rng.below(3000) : 0 };
    const actions = [
      { append: `${name}.b`, stream: `${outPrefix}b` },
      { append: name, ...job },
      { append: `${name}.a`, stream: `${outPrefix}a` },
      { append: `${name}.c`, stream: `${outPrefix}b` },
      { add: 'sent', amount: 1 },
    ];
    const writes: Intent['write'][] = [
      (client) => client.append(name, { ...job, ...once }),
      (client) => client.append(name, { ...job, ...once }),
      (client) => client.txn({ do: actions }, once),
      (client) => client.txn({ do: actions }, once),
      (client) => client.put('once', name, { ...once, prevKv: true }),
      (client) => client.add('sent', 2, once),
    ];
    const intent = {
      name,
      write: writes[rng.below(writes.length)] as Intent['write'],
      result: null,
    };
    this.#outbox.push(intent);
    return intent;
  }

  #writePlainly(life: Life): void {
    const { client, calls, rng } = life;
    const ttlMillis = rng.between(1, 3000);
    const ignore = (call: Promise<unknown>): void => calls.when(call, () => {});
    switch (rng.below(8)) {
      case 0:
        return this.#appendJobs(life);
      case 1:
        return ignore(client.put('brief', this.#text(), { ttlMillis }));
      case 2:
        return ignore(client.add('rate', 1, { ttlMillis }));
      case 3:
      case 4:
        // This idempotency key expires, and is then used again.
        return ignore(
          client.add('sent', 1, { idempotencyKey: 'k', idempotencyMillis: 2 * ttlMillis }),
        );
      default:
        return this.#appendKeyed(life);
    }
  }

  #appendJobs({ client, calls, rng }: Life): void {
    const { validate } = this.#world;
    const texts = Array.from({ length: rng.between(2, 8) }, () => this.#text());
    calls.when(
      client.appendBatch(texts, { stream: jobStream }),
      ({ firstSeq, index }) => validate.appended(jobStream, texts, firstSeq, index),
      (isSure) => {
        for (const text of texts) validate.failed(text, isSure);
      },
    );
  }

  #appendKeyed({ client, calls, rng }: Life): void {
    const { validate } = this.#world;
    const text = this.#text();
    const key = `k${rng.below(2)}`;
    const lastOfKey = rng.below(5) === 0 ? 0 : (this.#lastOfKey.get(key) ?? 0);
    calls.when(
      client.append(text, { stream: keyedStream, key, expectSeq: { lastOfKey } }),
      ({ seq, index }) => {
        validate.appended(keyedStream, [text], seq, index);
        this.#lastOfKey.set(key, seq);
      },
      (isSure, { code, hints }) => {
        validate.failed(text, isSure);
        if (code === 'CONFLICT') this.#lastOfKey.set(key, hints.expected ?? 0);
      },
    );
  }

  #text(): string {
    this.#number += 1;
    return `producer-${this.#number}`;
  }
}
