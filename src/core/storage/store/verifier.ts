/**
 * Verifies a store in a child process. A whole file is verified in one walk over its pages, without
 * LMDB (lmdb-pages.ts, record-check.ts).
 *
 * A slow scrub of a store in use cannot do that: one long transaction would keep LMDB from reusing
 * pages. It reads the records through LMDB, in slices between the writes. LMDB may crash on a
 * damaged page, so a crash counts as damage. Invariant: `Progress.tally` describes the current
 * records up to `Progress.last`, because the store adds what its writes change in that range. At
 * the end the tally must equal the totals that the file stores.
 */

import type { ChildProcess } from 'node:child_process';
import { setTimeout as sleep } from 'node:timers/promises';
import { pageBytes } from '../../base/encoding/packed-pages.ts';
import type { StoreError } from '../../base/store.ts';
import { addonPath } from './addon-path.ts';
import { verifierSource } from './helper-sources.ts';
import { checkPages, damageIn } from './lmdb-pages.ts';
import { isPermitted } from './permissions.ts';
import { RecordCheck } from './record-check.ts';
import { totalsKey } from './record-cursor.ts';
import { addTo, isSameTally, type Tally } from './record-totals.ts';
import { startNode } from './start-helper.ts';
import { storeError, toThrow } from './store-error.ts';
import { currentFile } from './store-files.ts';
import type { Slice, SliceRequest, SliceResponse } from './verifier-main.ts';

/** How much is verified in one step, bytes. A write to the store waits for at most one such slice,
 * which takes 5 to 30 ms. */
const sliceBytes = 1024 * 1024;

/** The same for the walk over all pages, for which no write waits. */
const walkSliceBytes = 32 * sliceBytes;

/** If verifying one slice takes longer than this, the verifier is killed, so that writes can
 * continue. A timeout does not count as damage. */
const sliceTimeoutMillis = 60_000;

/** The signals that end a process which accesses invalid memory, or fails an assertion. */
const crashSignals = ['SIGSEGV', 'SIGBUS', 'SIGABRT', 'SIGILL', 'SIGFPE', 'SIGTRAP'];
/** Windows has no such signals. It reports a crash as an exit code of at least this value. */
const crashCodeMin = 0xc000_0000;

/** How to verify. */
export interface VerifyOptions {
  /** The highest rate at which the file is read. @default unlimited */
  readonly bytesPerSecond?: number;
  /** Called after each verified part of the file, with the size of that part in bytes. */
  readonly onProgress?: (bytes: number) => void;
  /** Ends the verification, with the code ABORT_ERR. */
  readonly signal?: AbortSignal;
}

/** The progress of a verification: the key of the last verified record, and the count and checksum
 * sum of all records up to that key. */
export interface Progress {
  last: string;
  readonly tally: Tally;
}

/** Runs `slice` with the path of the store's current file, and holds back writes until `slice` has
 * ended. */
export type BetweenWrites = <T>(slice: (path: string) => Promise<T>) => Promise<T>;

/**
 * Verifies a store that nobody writes: all pages, and all rows. It changes nothing.
 * @returns null if it is intact or does not exist. Otherwise the code is DAMAGED, or says why it
 * could not be verified.
 */
export function verifyStore(
  directory: string,
  options: VerifyOptions = {},
): Promise<StoreError | null> {
  return Promise.try(currentFile, directory).then(
    (path) => (path === null ? null : verifyFile(path, options)),
    storeError,
  );
}

/** Like `verifyStore`, for one file.
 * @param headers for a file in use: the header pages of a transaction that stays open */
export function verifyFile(
  path: string,
  options: VerifyOptions,
  headers?: Buffer,
): Promise<StoreError | null> {
  if (isPermitted('child')) return withVerifier(options, (child) => child.walk(path, headers));
  return walkHere(path, options, headers).then(() => null, storeError);
}

/** The walk of a program that may start no process, under `node --permission`. Without it, its
 * server could take no snapshot from another. The walk does not use LMDB, so it cannot crash. */
async function walkHere(path: string, options: VerifyOptions, headers?: Buffer): Promise<void> {
  const { onProgress, signal } = options;
  let bytes = 0;
  for (const _ of checkPages(path, new RecordCheck(), headers)) {
    bytes += pageBytes;
    if (bytes < sliceBytes) continue;
    onProgress?.(bytes);
    bytes = 0;
    await sleep(0, undefined, { signal });
  }
  onProgress?.(bytes);
}

/** Runs `verify` with a new verifier process, and stops that process afterwards. @returns the
 * error that `verify` threw, or null */
export async function withVerifier(
  options: VerifyOptions,
  verify: (verifier: Verifier) => Promise<void>,
): Promise<StoreError | null> {
  let verifier: Verifier | undefined;
  try {
    verifier = new Verifier(options);
    await verify(verifier);
    return null;
  } catch (error) {
    return storeError(error);
  } finally {
    await verifier?.stop();
  }
}

/** A child process that verifies a store's file. Its methods reject with `StoreDamageError`, or
 * with an error with a `code`. */
export class Verifier {
  readonly #options: VerifyOptions;
  readonly #addon = addonPath();
  readonly #child: ChildProcess;
  readonly #ready: Promise<unknown>;
  /** Resolves when the process has ended, with the reason, and whether it crashed. */
  readonly #ended: Promise<{ reason: string; isCrash: boolean }>;

  constructor(options: VerifyOptions) {
    this.#options = options;
    // "-" reads the program from standard input. The single executable has it inside.
    const child = startNode(['-'], {
      stdio: ['pipe', 'ignore', 'ignore', 'ipc'],
      // biome-ignore lint/style/noProcessEnv: Node may need it to start, but not with our options.
      env: { ...process.env, NODE_OPTIONS: '--max-semi-space-size=1', NODE_V8_COVERAGE: '' },
      windowsHide: true,
    });
    this.#child = child;
    this.#ended = new Promise((resolve) => {
      child.on('error', ({ message }) => resolve({ reason: message, isCrash: false }));
      child.on('exit', (code, signal) => {
        const isCrash = crashSignals.includes(signal ?? '') || (code ?? 0) >= crashCodeMin;
        resolve({ reason: signal ?? `code ${code}`, isCrash });
      });
    });
    this.#ready = new Promise((resolve) => child.once('message', resolve));
    child.stdin?.on('error', () => undefined).end(verifierSource());
  }

  /** Verifies all pages and records of a file in one walk. */
  async walk(path: string, headers?: Buffer): Promise<void> {
    await this.#start();
    const slice = { after: null, bytesMax: walkSliceBytes, headers: headers?.toString('base64') };
    await this.#untilLast(() => this.#request({ path, ...slice }));
  }

  /** Verifies the records of a store that is in use, slice by slice, between its writes. */
  async verifyRecords(progress: Progress, betweenWrites: BetweenWrites): Promise<void> {
    await this.#start();
    const verifySlice = async (path: string): Promise<Slice> => {
      const slice = await this.#request({ path, after: progress.last, bytesMax: sliceBytes });
      const { tally, last, totals } = slice.records as NonNullable<Slice['records']>;
      addTo(progress.tally, tally.count, tally.sum);
      progress.last = last;
      if (!slice.isLast || isSameTally(progress.tally, totals)) return slice;
      throw damageIn(path, 'records are out of date');
    };
    await this.#untilLast(() => betweenWrites(verifySlice));
  }

  async stop(): Promise<void> {
    this.#child.kill('SIGKILL');
    await this.#ended;
  }

  /** Waits until the child process is ready. A crash at this stage is reported as ECHILD, not as
   * damage, because the process has not read the store yet. */
  async #start(): Promise<void> {
    const timeout = setTimeout(() => this.#child.kill('SIGKILL'), sliceTimeoutMillis);
    const end = await Promise.race([this.#ended, this.#ready.then(() => null)]);
    clearTimeout(timeout);
    if (end === null) return;
    throw toThrow({ code: 'ECHILD', message: `the store's verifier cannot start (${end.reason})` });
  }

  async #request(slice: Omit<SliceRequest, 'addon'>): Promise<Slice> {
    const { path } = slice;
    const request: SliceRequest = { ...slice, addon: this.#addon };
    const timeout = setTimeout(() => this.#child.kill('SIGKILL'), sliceTimeoutMillis);
    const response = await new Promise<SliceResponse | null>((resolve) => {
      const onClose = (): void => resolve(null);
      this.#child.once('disconnect', onClose).once('message', (message: SliceResponse) => {
        this.#child.off('disconnect', onClose);
        resolve(message);
      });
      this.#child.send(request, (error) => error && resolve(null));
    }).finally(() => clearTimeout(timeout));
    if (response === null) {
      const { reason, isCrash } = await this.#ended;
      if (isCrash) throw damageIn(path, `reading it ends a process with ${reason}`);
      throw toThrow({ code: 'ECHILD', message: `${path}: the verifier has ended (${reason})` });
    }
    if ('error' in response) throw toThrow(response.error);
    return response;
  }

  /** Verifies slices up to the last, with pauses that keep the rate at `bytesPerSecond`. */
  async #untilLast(nextSlice: () => Promise<Slice>): Promise<void> {
    const { bytesPerSecond, onProgress, signal } = this.#options;
    for (;;) {
      const { bytes, isLast } = await nextSlice();
      onProgress?.(bytes);
      const millis = bytesPerSecond === undefined || isLast ? 0 : (1000 * bytes) / bytesPerSecond;
      await sleep(millis, undefined, { signal });
      if (isLast) return;
    }
  }
}

/** The progress before the first record. */
export function noProgress(): Progress {
  return { last: totalsKey, tally: { count: 0, sum: 0 } };
}
