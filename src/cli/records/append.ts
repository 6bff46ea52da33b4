/**
 * `quorate append`: appends one record, or one for each line of standard input, with many requests
 * in progress at once. Input is bytes: a line is everything up to a newline. Reading stops at the
 * first record that is rejected or too large. The records before it stay, and the message counts
 * them. With `--expect-seq N` the first line must get sequence number N, the next N + 1, and so on.
 * With `--idempotency-key K` the lines have the idempotency keys K/1, K/2, and so on.
 */

import { fstatSync } from 'node:fs';
import type { Client } from '../../client/client.js';
import type { AppendOptions, AppendResult } from '../../client/types/calls.js';
import { type CommandContext, print, printJson } from '../base/context.js';
import { CommandError } from '../base/error-text.js';
import { type Input, lines } from '../text/input.js';

/** Limits for requests in progress: enough records to fill every batch, and a number of bytes. */
const underWayRecordsMax = 4096;
const underWayBytesMax = 8 * 1024 * 1024;

/** Appends one record. */
export async function appendOne(
  { client, json, timeoutMillis }: CommandContext,
  data: Uint8Array,
  conditions: AppendOptions,
): Promise<void> {
  const result = await client.append(data, { ...conditions, timeoutMillis });
  if (json) printJson(result);
  else print(String(result.seq));
}

/** Appends each line of `input` as a record. @param recordOf converts a line to its record */
export async function appendLines(
  { client, json, timeoutMillisEach }: CommandContext,
  input: Input,
  conditions: AppendOptions,
  recordOf = (line: Uint8Array): Uint8Array => line,
): Promise<void> {
  const bar = await progressBar();
  const options = { ...conditions, timeoutMillis: timeoutMillisEach };
  const pipeline = new Pipeline(client, options, (result) => {
    if (json) printJson(result);
  });
  let bytes = 0;
  try {
    try {
      for await (const line of lines(input)) {
        if (pipeline.failure !== null) break;
        pipeline.append(recordOf(line));
        bytes += line.length + 1;
        bar?.update(bytes, pipeline.done);
        if (pipeline.isFull) await pipeline.space();
      }
    } catch (error) {
      pipeline.reject(error);
    }
    await pipeline.drained();
    bar?.update(bytes, pipeline.done);
  } finally {
    bar?.stop();
  }
  if (!json && pipeline.done > 0) print(pipeline.summary());
}

/** Appends in progress, in order. */
class Pipeline {
  readonly #client: Client;
  readonly #options: AppendOptions;
  readonly #report: (result: AppendResult) => void;
  #underWay = 0;
  #underWayBytes = 0;
  #asked = 0;
  #firstSeq = 0;
  #lastSeq = 0;
  /** Number of appended records. */
  done = 0;
  /** The first error; null: none. */
  failure: unknown = null;
  #failedLine = 0;
  #wake: (() => void) | null = null;

  constructor(client: Client, options: AppendOptions, report: (result: AppendResult) => void) {
    this.#client = client;
    this.#options = options;
    this.#report = report;
  }

  get isFull(): boolean {
    return this.#underWay >= underWayRecordsMax || this.#underWayBytes >= underWayBytesMax;
  }

  append(record: Uint8Array): void {
    this.#underWay += 1;
    this.#underWayBytes += record.length;
    this.#asked += 1;
    const line = this.#asked;
    const { expectSeq, idempotencyKey } = this.#options;
    const place = typeof expectSeq === 'number' ? { expectSeq: expectSeq + line - 1 } : {};
    const once =
      idempotencyKey === undefined ? {} : { idempotencyKey: `${idempotencyKey}/${line}` };
    this.#client.append(record, { ...this.#options, ...place, ...once }).then(
      (result) => this.#succeeded(record, result),
      (error: unknown) => this.#failed(record, line, error),
    );
  }

  /** Adds an error for the next line, which is not a record. No more lines are read. */
  reject(error: unknown): void {
    this.#asked += 1;
    this.#fail(this.#asked, error);
  }

  /** Waits until more records may be sent, or one has failed. */
  async space(): Promise<void> {
    while (this.isFull && this.failure === null) await this.#change();
  }

  /** Waits for all records. @throws the first error, with the number of its line. */
  async drained(): Promise<void> {
    while (this.#underWay > 0) await this.#change();
    if (this.failure === null) return;
    const { failure } = this;
    const where = `line ${this.#failedLine} (${this.done} other lines were appended)`;
    if (failure instanceof Error) {
      failure.message = `${where}: ${failure.message}`;
      throw failure;
    }
    throw new CommandError(`${where}: ${String(failure)}`);
  }

  summary(): string {
    const s = this.done === 1 ? '' : 's';
    return `${this.done} record${s} appended, sequence ${this.#firstSeq} to ${this.#lastSeq}`;
  }

  #succeeded(record: Uint8Array, result: AppendResult): void {
    this.done += 1;
    if (this.#firstSeq === 0) this.#firstSeq = result.seq;
    this.#lastSeq = result.seq;
    this.#report(result);
    this.#finished(record);
  }

  #failed(record: Uint8Array, line: number, error: unknown): void {
    this.#fail(line, error);
    this.#finished(record);
  }

  #fail(line: number, error: unknown): void {
    if (this.failure !== null) return;
    this.failure = error;
    this.#failedLine = line;
  }

  #finished(record: Uint8Array): void {
    this.#underWay -= 1;
    this.#underWayBytes -= record.length;
    this.#wake?.();
    this.#wake = null;
  }

  #change(): Promise<void> {
    return new Promise((resolve) => {
      this.#wake = resolve;
    });
  }
}

interface Bar {
  update(bytes: number, records: number): void;
  stop(): void;
}

/** A progress bar on a terminal, with percentages if the input is a file; null: no terminal. */
async function progressBar(): Promise<Bar | null> {
  if (process.stderr.isTTY !== true || process.stdin.isTTY === true) return null;
  const { SingleBar, Presets } = await import('cli-progress');
  const input = fstatSync(0);
  const total = input.isFile() ? input.size : 0;
  const format =
    total > 0
      ? '{bar} {percentage}% | {records} records | {duration_formatted}'
      : '{records} records | {duration_formatted}';
  const bar = new SingleBar(
    { format, stream: process.stderr, hideCursor: true },
    Presets.shades_classic,
  );
  bar.start(total, 0, { records: 0 });
  return {
    update: (bytes, records) => bar.update(bytes, { records }),
    stop: () => bar.stop(),
  };
}
