/**
 * The parts of a client. The core only connects them: the link's events go to all parts, and the
 * ticks that all clients share (support/ticker.ts) look for timeouts. So neither a request nor a
 * client needs a timer of its own.
 */

import { hash } from 'node:crypto';
import type { Clock } from '../../core/base/clock.ts';
import { hasCode, QuorateError } from '../../core/base/errors.ts';
import type { Rng } from '../../core/base/rng.ts';
import type { ClientDialer } from '../../core/transport/transport.ts';
import { progressBytes } from '../model/limits.ts';
import { callOf, type EncodedCall, methods } from '../proto/client/api.ts';
import type { Login } from '../proto/client/client-messages.ts';
import { ClusterBinding, type ClusterMove } from './connection/cluster-binding.ts';
import { Link } from './connection/link.ts';
import { Requests } from './connection/requests.ts';
import { ServerChoice } from './connection/server-choice.ts';
import { Session } from './connection/session.ts';
import { Targets } from './connection/targets.ts';
import { Program } from './fleet/program.ts';
import type { ClientSettings, LocalServer } from './options.ts';
import type { Reader } from './readers/reader.ts';
import { Watches } from './readers/watch.ts';
import { AbortWatch } from './support/abort.ts';
import { guardedClock, guardOf } from './support/guard.ts';
import { Refusals } from './support/refusals.ts';
import { type Ticked, type Ticker, tickerOf } from './support/ticker.ts';

/** How long closing waits until the leases are revoked. It is longer than most failovers. */
const revokeMillis = 1000;

/** The limit for a program's messages that wait to be sent, and for those whose handlers run,
 * bytes: that of a server with the default memory. */
const messageBytesMax = 32 * 1024 * 1024;

/** What a client works with. */
export interface ClientDeps {
  readonly dialer: ClientDialer;
  /** @default the client has no server in its process */
  readonly serverEnd?: LocalServer['ended'] | undefined;
  /** The program of that server, which a client that does not join shares. @default none */
  readonly serverProgram?: (Pick<Program, 'setTags'> & { readonly program: Program }) | undefined;
  /** Makes the token by which a program proves its name. @default `rng` does, predictably */
  readonly token?: () => string;
  /** @default the client does not log in */
  readonly login?: Login | undefined;
  readonly clock: Clock;
  readonly rng: Rng;
  /** The name under which this process holds locks, for operators. @default empty */
  readonly processName?: string;
  /** Stands in for the option `onRefusal` if that is not set. @default does nothing */
  readonly onRefusal?: (error: QuorateError) => void;
  /** Called after an exception in the library has closed the client. The exception is the error's
   * `cause`. @default throws the exception again */
  readonly onBroken?: (error: QuorateError) => void;
  /** Called with true when a caller begins to wait for the client, and with false when none waits
   * any more. The process must not exit in between. @default does nothing */
  readonly awaited?: (isAwaited: boolean) => void;
}

/** The connection and the session of a client: everything except its public methods. */
export class ClientCore implements Ticked {
  readonly settings: ClientSettings;
  readonly clock: Clock;
  /** The clock for the deadlines of calls. It stands still while the event loop is blocked. */
  readonly runningClock: Clock;
  readonly rng: Rng;
  readonly processName: string;
  readonly link: Link;
  readonly session: Session;
  readonly requests: Requests;
  /** The open follows, watches and waiting calls, which may last forever. */
  readonly readers = new Set<Reader<unknown>>();
  readonly watches: Watches;
  readonly refusals: Refusals;
  readonly binding: ClusterBinding;
  readonly serverChoice: ServerChoice;
  /** Called when the client has moved to another cluster, before it sends any request there. */
  onMoved: (move: ClusterMove) => void = () => {};
  /** Called when the server of the option `server` has ended. */
  onServerEnded: (isOnRequest: boolean) => void = () => {};
  /** Called when an exception in the library must close the client, at once. */
  onBroken: () => Promise<unknown> = () => this.end();
  /** The error for that exception; null: there was none. */
  fault: QuorateError | null = null;
  /** The embedded server whose program this client shares. */
  readonly server: NonNullable<ClientDeps['serverProgram']> | null;
  #program: Program | null = null;
  readonly #deps: ClientDeps;
  readonly #awaited: (isAwaited: boolean) => void;
  #second: ClientCore | null = null;
  readonly #ticker: Ticker;
  readonly #guard = guardOf((error) => this.#break(error));
  #isEnded = false;
  /** Whether the last event for the option `onConnection` was `connected`. */
  #isConnected = false;
  /** While the client is being closed: the leases whose revocation may not have been sent. */
  readonly #unrevoked = new Set<number>();
  /** How many parts of the client keep the process alive. */
  #holds = 0;
  #ending: Promise<void> | null = null;
  #firstOpening: ((isFound: boolean) => void) | null = null;
  /**
   * Why the servers rejected this client when it first connected; null: they have not rejected it.
   */
  rejection: QuorateError | null = null;

  constructor(settings: ClientSettings, deps: ClientDeps) {
    const { dialer, rng } = deps;
    const guard = this.#guard;
    this.#ticker = tickerOf(deps.clock);
    const clock = guardedClock(deps.clock, guard);
    const runningClock = guardedClock(this.#ticker.runningClock, guard);
    const targets = new Targets(settings.targets, settings.inOrder, rng);
    const binding = new ClusterBinding(settings.clusterId);
    const link = new Link(
      settings,
      { clock: runningClock, rng, dialer, targets, binding, guard, login: deps.login },
      {
        moved: (move) => this.#moved(move),
        opened: () => this.#opened(),
        closed: (isReplaced) => this.#closed(isReplaced),
        drained: () => this.#drained(),
        askedToLeave: (isStopping) => this.serverChoice.askedToLeave(isStopping),
        statusChanged: () => this.serverChoice.statusChanged(),
        rejected: (error) => this.#rejected(error),
        isNeeded: () => this.#firstOpening !== null || this.#isBusy,
      },
    );
    this.settings = settings;
    this.clock = clock;
    this.runningClock = runningClock;
    this.rng = rng;
    this.processName = deps.processName ?? '';
    this.link = link;
    this.binding = binding;
    this.#deps = deps;
    this.server = (settings.join === null && deps.serverProgram) || null;
    this.#awaited = deps.awaited ?? (() => {});
    // What the program's own listeners throw is no mistake of the library, and is not guarded.
    this.refusals = new Refusals(deps.clock, settings.onRefusal ?? deps.onRefusal ?? (() => {}));
    const parts = { link, clock: runningClock, rng };
    this.session = new Session(settings, parts, () => this.requests.doubtsEnded());
    this.requests = new Requests(parts, this.session);
    this.watches = new Watches(this);
    const { session } = this;
    this.serverChoice = new ServerChoice(settings, { link, clock, targets, rng, session });
  }

  get isEnded(): boolean {
    return this.#isEnded;
  }

  /** What carries the client's messages. It is made on first use. */
  get program(): Program {
    this.#program ??= this.server?.program ?? this.#newProgram();
    return this.#program;
  }

  get hasProgram(): boolean {
    return this.#program !== null;
  }

  /** The name of the client's program; null: it is no member. */
  get name(): string | null {
    return this.server?.program.name ?? (this.settings.join && this.program.name);
  }

  /** Makes an id that no other client makes: 16 letters, digits, `_` and `-`. */
  uniqueId(): string {
    return hash('sha256', this.#token(), 'base64url').slice(0, 16);
  }

  readonly #token = (): string =>
    this.#deps.token?.() ?? `${this.rng.uint32()} ${this.rng.uint32()}`;

  #newProgram(): Program {
    const { settings, clock, rng, binding } = this;
    const { dialer, login } = this.#deps;
    const token = this.#token;
    const { label = hostLabel(this.processName), tags = {} } = settings.join ?? {};
    const targets = new Targets([...settings.targets, this.link.address], settings.inOrder, rng);
    const onRefusal = settings.onRefusal ?? this.#deps.onRefusal;
    const program = new Program(
      { kind: settings.join ? 'program' : 'caller', label, tags },
      settings,
      {
        ...{ clock, rng, dialer, login, token, targets, bytesMax: messageBytesMax },
        binding: new ClusterBinding(settings.clusterId ?? binding.clusterId),
        report: (what, { code, message }) =>
          this.#deps.clock.afterTurn(() =>
            onRefusal?.(new QuorateError(code, `${what}: ${message}`)),
          ),
        guard: this.#guard,
        hold: (isHeld) => this.holdProcess(isHeld),
      },
    );
    if (this.#isEnded) program.end('this client is closed');
    return program;
  }

  /** Whether a call that is sent now may have to wait behind data, in either direction. */
  get carriesData(): boolean {
    const { progress } = this.link;
    if (progress === null) return false;
    const isMoving = progress.sinceDataMillis < this.settings.attemptTimeoutMillis;
    return isMoving || this.session.sentBytes >= progressBytes;
  }

  /**
   * Returns a second core with its own connection to the same cluster, for lease renewals that must
   * not wait behind data. It is created on first use, and ends with this core.
   */
  second(): ClientCore {
    const { settings, link, binding } = this;
    const { dialer } = this.#deps;
    const server = { targets: [link.address, ...settings.targets], inOrder: true };
    const stays = { preferLeader: false, preferNear: false, clusterId: binding.clusterId };
    const own = { ...settings, ...server, ...stays, onConnection: undefined, join: null };
    const shared: ClientDialer = {
      dial: (...args) => dialer.dial(...args),
      resolve: dialer.resolve,
      stop: async () => {},
    };
    const onBroken = (error: QuorateError): void => this.#break(error);
    const deps = { ...this.#deps, dialer: shared, awaited: () => {}, onBroken };
    this.#second ??= new ClientCore(own, deps);
    return this.#second;
  }

  /** Closes the connection of `second`, if there is one. */
  endSecond(): void {
    void this.#second?.end();
    this.#second = null;
  }

  /**
   * Looks for the first server. Resolves with false after the time limit, an abort or a rejection.
   */
  start(timeoutMillis: number, signal?: AbortSignal): Promise<boolean> {
    return new Promise((resolve) => {
      const finish = (isFound: boolean) => {
        timer.cancel();
        watch?.stop();
        this.#firstOpening = null;
        resolve(isFound);
      };
      const timer = this.clock.after(timeoutMillis, () => finish(false));
      const watch = signal && new AbortWatch(signal, () => finish(false));
      this.#firstOpening = finish;
      this.#awaited(true);
      if (signal?.aborted) finish(false);
      else this.link.open();
    });
  }

  /**
   * Called when a call, follow or watch begins. Keeps the process alive, and has the time limits
   * checked, until nothing is pending.
   */
  startTicking(): void {
    if (this.#isEnded) return;
    this.#awaited(true);
    this.#ticker.add(this);
  }

  /** With true, keeps the process alive although no caller waits. False undoes one such call. */
  holdProcess(isHeld: boolean): void {
    this.#holds += isHeld ? 1 : -1;
    this.startTicking();
  }

  /**
   * Ends the client: open calls fail, follows and watches end, queued requests are sent, the
   * session is closed.
   * @param leases the ids of the leases to revoke
   */
  end(leases: readonly number[] = []): Promise<void> {
    this.#ending ??= this.#end(leases);
    return this.#ending;
  }

  async #end(leases: readonly number[]): Promise<void> {
    this.#isEnded = true;
    this.#awaited(true);
    const error = this.fault ?? closedError();
    this.session.failAll(error);
    this.requests.end(error);
    for (const reader of this.readers) {
      if (this.fault === null) reader.close();
      else reader.fail(error);
    }
    if (this.server === null) this.#program?.end(this.fault?.message ?? 'this client is closed');
    const { link, session } = this;
    for (const lease of leases) this.#unrevoked.add(lease);
    if (leases.length > 0) await this.#revokeAll();
    this.#ticker.remove(this);
    session.end(error);
    if (link.isOpen) {
      // This frees the leases and the session on the servers sooner. The answers are not awaited,
      // because both expire anyway.
      for (const lease of this.#unrevoked) this.#postLast(revocationOf(lease));
      if (session.id !== 0) this.#postLast(callOf(methods.closeSession, { session: session.id }));
    }
    link.end();
    this.endSecond();
    try {
      await this.#deps.dialer.stop();
    } finally {
      this.#awaited(false);
    }
  }

  /** Closes the client after an exception in a timer or an event of a socket. Its state may be
   * wrong now, so what the closing throws is dropped. */
  #break(error: QuorateError): void {
    if (this.fault !== null) return;
    this.fault = error;
    this.#firstOpening?.(false);
    Promise.try(this.onBroken).catch(() => this.#awaited(false));
    if (this.#deps.onBroken === undefined) throw error.cause;
    this.#deps.onBroken(error);
  }

  /**
   * Revokes the leases in `#unrevoked`, and waits at most `revokeMillis`. The revocations go
   * through the session, which finds another server if needed and never lets them overtake a grant.
   */
  #revokeAll(): Promise<void> {
    return new Promise((resolve) => {
      const timer = this.clock.after(revokeMillis, resolve);
      const limits = { deadlineMillis: Number.POSITIVE_INFINITY, signal: undefined };
      let open = this.#unrevoked.size;
      for (const lease of this.#unrevoked) {
        const ended = (wasSent: boolean): void => {
          if (wasSent) this.#unrevoked.delete(lease);
          if (--open > 0) return;
          timer.cancel();
          resolve();
        };
        // A revocation that may have been sent is not sent again. A second one could end the lease
        // of another client that has taken the id meanwhile.
        const reject = (error: unknown): void => ended(!hasCode(error, 'STOPPING'));
        const waiter = { resolve: () => ended(true), reject, watch: null };
        this.session.submit(revocationOf(lease), { waiter, limits });
      }
    });
  }

  /** Whether the process must stay alive. A write whose caller gave up is sent, but not awaited. */
  get #isAwaited(): boolean {
    for (const reader of this.readers) if (reader.isAwaited) return true;
    return this.session.isAwaited || this.requests.size > 0 || this.#holds > 0;
  }

  get #isBusy(): boolean {
    return this.session.isBusy || this.requests.size > 0 || this.readers.size > 0;
  }

  #postLast(call: EncodedCall): void {
    const ignoring = { kind: 'priority', replied: () => {} } as const;
    const { link } = this;
    link.post({ id: link.expect(ignoring), ...call });
  }

  /**
   * Calls the program's `onConnection` after this turn of the event loop, so that the program's
   * code cannot run in the middle of a change of the client's state.
   */
  #reportConnection(isConnected: boolean): void {
    const { onConnection } = this.settings;
    this.#isConnected = isConnected;
    if (onConnection === undefined || this.#isEnded) return;
    const { address, trouble } = this.link;
    const type = isConnected ? 'connected' : 'disconnected';
    const reason = isConnected ? '' : trouble.replace(`${address}: `, '');
    this.#deps.clock.afterTurn(() => onConnection({ type, address, reason }));
  }

  #opened(): void {
    this.#reportConnection(true);
    this.refusals.served(this);
    this.#firstOpening?.(true);
    this.session.resume();
    this.requests.sendAll();
    for (const reader of this.readers) reader.ask();
    this.serverChoice.opened();
    this.#ticker.add(this);
  }

  #drained(): void {
    this.requests.drained();
    this.session.pump();
  }

  /**
   * Makes `connect` fail because the servers have rejected the client's secret or certificate. A
   * client that was connected before keeps trying: an operator may be changing the secret.
   */
  #rejected(error: QuorateError): void {
    if (this.#firstOpening === null) return void this.refusals.note(this, 'this client', error);
    this.rejection = error;
    this.#firstOpening(false);
  }

  #moved(move: ClusterMove): void {
    this.onMoved(move);
    this.endSecond();
    // In the new cluster, the ids of this client's leases may belong to other clients.
    this.#unrevoked.clear();
    if (this.#isEnded) this.session.failAll(closedError());
    this.session.moved(move);
    for (const reader of this.readers) reader.moved(move);
  }

  #closed(isReplaced: boolean): void {
    if (this.#isConnected && !isReplaced) this.#reportConnection(false);
    this.session.closed();
    this.requests.closed();
    for (const reader of this.readers) reader.forgetStream();
    this.serverChoice.closed(isReplaced);
  }

  tick(nowMillis: number, runningMillis: number): boolean {
    let goesOn = false;
    this.#guard(() => {
      goesOn = this.#check(nowMillis, runningMillis);
    })();
    return goesOn;
  }

  /** Checks the time limits. @returns whether anything is pending */
  #check(nowMillis: number, runningMillis: number): boolean {
    this.link.checkProgress(runningMillis, this.session.sentBytes);
    const isConnected = this.link.isOpen && !this.link.isStalled;
    if (isConnected !== this.#isConnected) this.#reportConnection(isConnected);
    this.#endLostReaders();
    this.session.expire(runningMillis);
    this.requests.expire(runningMillis);
    this.watches.check();
    this.#awaited(this.#isAwaited);
    if (!this.#isBusy) return false;
    this.serverChoice.check(nowMillis);
    return true;
  }

  /**
   * Fails all follows and watches if the client's cluster is gone. They would otherwise wait
   * forever.
   */
  #endLostReaders(): void {
    const error = this.readers.size > 0 ? this.link.lostCluster : null;
    if (error !== null) for (const reader of this.readers) reader.fail(error);
  }
}

/** The host in the name of a process, as a label. */
function hostLabel(processName: string): string {
  return /^[\w-]{1,64}/.exec(processName)?.[0] ?? 'program';
}

function closedError(): QuorateError {
  return new QuorateError('DISCONNECTED', 'this client was closed');
}

function revocationOf(lease: number): EncodedCall {
  return callOf(methods.revokeLease, { lease: String(lease) });
}
