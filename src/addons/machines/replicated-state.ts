/**
 * What `client.machine` returns. It loads the newest snapshot and follows the log from there. If
 * the log was trimmed ahead of it, or the cluster was restored, it does that again.
 *
 * Invariant: the ledger has exactly the records up to `#recordSeq`. Source: docs/adr/0022.
 */

import { hasCode, invalidInput, QuorateError } from '../../core/base/errors.ts';
import { waitAtMost } from '../../core/base/node-clock.ts';
import { isTemporary } from '../../service/client/calls/holding-loop.ts';
import { AbortWatch, FirstAbort } from '../../service/client/support/abort.ts';
import { Changes } from '../../service/client/support/changes.ts';
import { type FleetDeps, reporter } from '../../service/client/support/fleet.ts';
import type { CallOptions } from '../../service/client/types/calls.ts';
import { machineTakes, type takes } from './arguments.ts';
import { type CheckDeps, Checks } from './checks.ts';
import { Ledger, newBooks, resultOf } from './ledger.ts';
import type { MachineMetrics, StateMachine, SubmitOptions } from './machine-shapes.ts';
import { parseRecord, type StoredCommand, streamsOf } from './records.ts';
import { Snapshots } from './snapshots.ts';
import { Submitter } from './submitter.ts';
import { tokensOf } from './values.ts';

/** How long `close` waits for a snapshot that this participant saves, milliseconds. Without the
 * wait, programs that run only briefly would never trim the log. */
const savingMillisMax = 5000;

type Settings = ReturnType<typeof takes.machine.options> & { readonly name: string };

/** A program's copy of a replicated state. */
export class ReplicatedState implements StateMachine<object, unknown, unknown> {
  readonly outlastsServer = true;
  readonly signal: AbortSignal;
  /** Resolves when this participant has caught up for the first time. */
  readonly opened: Promise<void>;
  readonly ended: Promise<void>;
  readonly #settings: Settings;
  readonly #deps: Omit<CheckDeps, 'snapshots'>;
  readonly #changes: Changes;
  readonly #submitter: Submitter;
  readonly #totals = {
    savedTotal: 0,
    loadedTotal: 0,
    checksTotal: 0,
    differencesTotal: 0,
    errorsTotal: 0,
  };
  #ledger: Ledger;
  #checks: Checks | null = null;
  /** The last record of the log that was read; -1 while a snapshot is loaded. */
  #recordSeq = -1;
  #isOpen = false;

  constructor(settings: Settings, deps: FleetDeps) {
    const { core } = deps;
    const { name, apply, version, snapshotBytes, force, onError } = settings;
    const [totals, fail] = [this.#totals, this.#fail];
    this.#settings = settings;
    this.#changes = new Changes(core.clock);
    this.signal = this.#changes.ended;
    this.#deps = {
      ...deps,
      snapshotBytes,
      force,
      totals,
      fail,
      names: streamsOf(name),
      program: { apply, version },
      writer: [0, 1, 2].map(() => core.rng.uint32().toString(36)).join('.'),
      report: reporter({ onError, subject: () => `machine "${name}"`, totals, fail }),
      catchUp: (signal) => this.#catchUp({ signal, timeoutMillis: Number.POSITIVE_INFINITY }),
      worked: () => {
        const untilMillis = core.runningClock.monotonicMillis() + core.settings.timeoutMillis;
        this.#submitter.patientUntilMillis = untilMillis;
      },
    };
    this.#submitter = new Submitter(this.#deps, () => this.#changes.notify());
    this.#ledger = new Ledger({}, newBooks(version), this.#deps.program);
    this.opened = this.#changes.until(() => this.#isOpen);
    this.ended = this.#run();
  }

  get state(): object {
    return this.#ledger.state;
  }

  /** Not `async`, because each layer of promises slows commands down measurably. */
  submit(command: unknown, options?: SubmitOptions): Promise<unknown> {
    try {
      const read = machineTakes.submit.options(options);
      const { version = this.#settings.version, idempotencyKey: key, idempotencyMillis } = read;
      if (version > this.#settings.version) {
        throw invalidInput(`version must be at most the machine's, ${this.#settings.version}`);
      }
      const tokens = tokensOf(command, 'the command');
      const stored: StoredCommand =
        key === undefined ? [version, tokens] : [version, tokens, key, idempotencyMillis];
      this.signal.throwIfAborted();
      return this.#submitter.submit(JSON.stringify(stored), read);
    } catch (error) {
      return Promise.reject(error);
    }
  }

  async read<Part>(query?: (state: object) => Part, options?: CallOptions): Promise<Part> {
    const select = machineTakes.read.query(query) ?? ((state: object) => state);
    await this.#catchUp(machineTakes.read.options(options));
    return resultOf(tokensOf(select(this.state), 'what is read')) as Part;
  }

  async *changes(): AsyncGenerator<object, void, undefined> {
    let seen = -1;
    for await (const _ of this.#changes.each(null)) {
      if (this.#ledger.books.seq === seen) continue;
      seen = this.#ledger.books.seq;
      yield this.state;
    }
  }

  metrics(): MachineMetrics {
    const { stateBytes = 0, logBytes = 0 } = this.#checks ?? {};
    const [{ seq }, { pending }] = [this.#ledger.books, this.#submitter];
    return { seq, pending, stateBytes, logBytes, ...this.#totals };
  }

  async close(): Promise<void> {
    await this.stop();
    await this.ended;
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close();
  }

  async stop(): Promise<void> {
    const { core, cluster } = this.#deps;
    await waitAtMost(core.clock, savingMillisMax, this.#checks?.saved() ?? Promise.resolve());
    const checks = this.signal.aborted || this.#recordSeq < 0 ? null : this.#checks;
    this.#end(closed(), false);
    // A restored log has other commands, so the vote must not reach it. Nothing is lost without it.
    const epoch = new FirstAbort([cluster()]);
    await checks?.close(epoch.signal).catch(() => {});
    epoch.stop();
  }

  #end(reason: unknown, isFailed: boolean): void {
    this.#changes.end(reason, isFailed);
    this.#submitter.end(reason);
  }

  readonly #fail = (error: unknown): void => {
    if (this.signal.aborted) return;
    this.#end(error, true);
    // Before the machine is open, the error rejects the call that opens it.
    if (this.#isOpen) this.#deps.report(error);
  };

  /** Waits until this participant has applied all that the log had at some moment of this call. */
  async #catchUp({ signal, timeoutMillis }: CallOptions): Promise<void> {
    const { core, streams, names } = this.#deps;
    const submitter = this.#submitter;
    const deadlineMillis =
      core.runningClock.monotonicMillis() + (timeoutMillis ?? core.settings.timeoutMillis);
    const leftMillis = () =>
      Math.max(deadlineMillis, timeoutMillis ? 0 : submitter.patientUntilMillis) -
      core.runningClock.monotonicMillis();
    const limits = () => ({ signal, timeoutMillis: Math.max(1, leftMillis()) });
    const wait = (holds: () => boolean): Promise<void> =>
      this.#changes
        .until(holds, limits(), 'this participant has not caught up in time')
        .catch((error: unknown) => {
          if (hasCode(error, 'TIMEOUT') && leftMillis() > 0) return wait(holds);
          throw error;
        });
    await wait(() => !submitter.isInDoubt);
    const { nextSeq } = await streams.tail({ stream: names.log, ...limits() });
    await wait(() => this.#recordSeq >= nextSeq - 1);
  }

  async #run(): Promise<void> {
    const { core, closing, cluster } = this.#deps;
    const { signal: given, timeoutMillis = core.settings.timeoutMillis } = this.#settings;
    const { signal } = this;
    const stops = new FirstAbort([given, closing]);
    const stop = () => this.#end(!this.#isOpen && given?.aborted ? given.reason : closed(), false);
    if (stops.signal.aborted) stop();
    else new AbortWatch(stops.signal, stop);
    // The loop below waits through outages, so this read is what fails if no cluster answers.
    await this.#deps.keys.txn({}, { signal, timeoutMillis }).catch(this.#fail);
    core.holdProcess(true);
    while (!signal.aborted) {
      // A restore ends all work on the former log. Its snapshot would replace other commands.
      const epoch = new FirstAbort([signal, cluster()]);
      const error = await this.#follow(epoch.signal).then(closed, (thrown: unknown) => thrown);
      this.#recordSeq = -1;
      epoch.stop();
      epoch.abort();
      // Only a new machine writes while it loads, and its caller must learn of a full store.
      const goesOn =
        hasCode(error, 'TRIMMED') || (isTemporary(error) && error.code !== 'STATE_FULL');
      if (goesOn)
        await core.refusals.pause(this, `the machine "${this.#settings.name}"`, error, signal);
      else this.#fail(error);
    }
    core.holdProcess(false);
    stops.stop();
  }

  async #follow(signal: AbortSignal): Promise<void> {
    const { streams, names, writer, report } = this.#deps;
    const snapshots = new Snapshots(this.#deps, signal);
    const loaded = await snapshots.load(this.#settings.initial);
    const { ledger, head, log } = loaded;
    const checks = new Checks(loaded, { ...this.#deps, snapshots }, signal);
    [this.#ledger, this.#checks, this.#submitter.streamId] = [ledger, checks, log.streamId];
    this.#totals.loadedTotal += 1;
    this.#submitter.settle(ledger.books);
    const old = this.#settings.force ? null : await checks.lastVotes(head.seq);
    const from = { stream: names.log, streamId: log.streamId, from: head.seq + 1, signal };
    // A head has its record `saved` after it, so this loop begins at once.
    for await (const stored of streams.follow(from)) {
      signal.throwIfAborted();
      const { seq, data } = stored;
      const record = parseRecord(data);
      checks.read(record, seq, data.length);
      ledger.read(record, stored);
      if (seq === old?.seq) await checks.recount(old.votes);
      if (record === null) {
        report(invalidInput(`record ${seq} of "${names.log}" is no command: skipped`));
      } else if (record.kind === 'commands') {
        if (record.writer === writer) this.#submitter.settle(ledger.books);
      } else if (record.kind === 'check' && seq === ledger.books.checkSeq) {
        await checks.check(seq, record);
      }
      if (this.#recordSeq < log.nextSeq - 1 && seq >= log.nextSeq - 1) {
        this.#isOpen = true;
        void checks.propose();
      }
      this.#recordSeq = seq;
      this.#changes.notify();
    }
  }
}

function closed(): QuorateError {
  return new QuorateError('STOPPING', 'this machine or its client was closed');
}
