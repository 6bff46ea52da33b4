/**
 * The connection of one ZooKeeper client. The client's writes go to the log without waiting for
 * each other, and the state machine reports each result while it applies the entry. Reads are
 * answered from this server's tree, at once unless an earlier request is unanswered. Source:
 * docs/adr/0026.
 *
 * Invariants:
 *  - Replies have the order of the requests. Only pings overtake.
 *  - A read sees all earlier writes of its connection, and none of the later ones.
 *  - An event is sent before any reply that shows its change.
 *  - Nothing is sent unless the session is certain to be alive, except in read-only mode.
 *  - If the outcome of a write is unknown, the connection ends. That is how ZooKeeper reports it.
 */

import { WireError } from '../../../core/base/encoding/wire-error.ts';
import type { ErrorInfo } from '../../../core/base/errors.ts';
import type { ClientMeter } from '../../../core/base/metrics/activity.ts';
import type { RequestMeter } from '../../../core/base/metrics/meters.ts';
import { ViewEndedError } from '../../../core/base/store.ts';
import type { ZooKeeperPath } from '../../../core/transport/port/client-path.ts';
import type { Account } from '../../../service/api/admission/client-memory.ts';
import type { Authorizer } from '../../../service/api/auth/authorizer.ts';
import type { LeaseId } from '../../../service/model/lease-id.ts';
import type { Znode } from '../../../service/state/zookeeper/znode.ts';
import {
  type Identity,
  type ZkError,
  type ZnodeRequest,
  type ZnodeWrite,
  zkError,
} from '../../../service/state/zookeeper/znode-commands.ts';
import type { ZnodeSession } from '../../../service/state/zookeeper/znode-rows.ts';
import {
  isPassword,
  passwordBytes,
  type ZnodeView,
} from '../../../service/state/zookeeper/znodes.ts';
import { ZooKeeperAccess } from './access.ts';
import { Admission } from './admission.ts';
import { Authentication } from './authentication.ts';
import { JuteReader, type JuteWriter, WriterFull } from './jute.ts';
import { type Arrived, type Open, OpenRequests, requestCost } from './open-requests.ts';
import { type LongLists, Output } from './output.ts';
import { inReadOnlyMode } from './read-only.ts';
import {
  answerBytes,
  answerRead,
  isHeavy,
  isLongList,
  missingBytes,
  type Reader,
} from './reads.ts';
import { type Renewals, type Renewed, renewed } from './renewals.ts';
import { writeConnected, writePong, writeWritten } from './replies.ts';
import {
  type Connect,
  connectBytesMax,
  opCode,
  opNames,
  type Proof,
  type Read,
  readConnect,
  readRequest,
  type Write,
} from './requests.ts';
import { ended, errorName, Traffic } from './traffic.ts';
import type { Watches } from './watches.ts';
import {
  type ByteSocket,
  closeSoon,
  type ZooKeeperDeps,
  type ZooKeeperSettings,
} from './zookeeper-ports.ts';

/** The reason for closing connections when a snapshot replaces the znode tree that they use. */
export const outdatedReason = 'this server installs a snapshot';

/** How long a connection may take to get its session, milliseconds. */
const connectMillisMax = 10_000;

/** How many cheap requests a connection handles before it checks whether its time slice is over. */
const readsPerClockCheck = 64;

const rejected: Read = { kind: 'known', error: zkError.noAuth };

/** What all connections that use one znode tree share. */
export interface ConnectionHost {
  readonly settings: ZooKeeperSettings;
  readonly deps: ZooKeeperDeps;
  readonly authorizer: Authorizer;
  readonly znodes: ZnodeView;
  /** True once a snapshot has replaced `znodes`, which can then no longer be read. */
  readonly isOutdated: boolean;
  readonly watches: Watches;
  readonly lists: LongLists;
  /** Sends a write to the log. Never call this while the state machine applies an entry.
   * @param bytes the size of its request */
  propose(write: ZnodeWrite, bytes: number): void;
  readonly renewals: Renewals;
  readonly traffic: Traffic;
  /** Whether there has been no leader for longer than a failover takes. */
  readonly isCutOff: boolean;
  /** Returns the meter that counts the requests of an operation, such as `getData`. */
  meterOf(operation: string): RequestMeter;
  /** Calls the connection's `work` after this turn of the event loop. */
  schedule(connection: Connection): void;
  /** Reports that a client was rejected because it has seen a zxid that this cluster has not
   * reached. */
  rejectedFutureZxid(remoteAddress: string, zxid: number): void;
  closed(connection: Connection): void;
}

/** The state of a connection. In `ending`, no more requests are read, and the connection closes
 * after its last reply. */
type Phase = 'new' | 'connecting' | 'serving' | 'readOnly' | 'ending' | 'closed';

/** Serves one ZooKeeper client, and replies in the order of its requests. */
export class Connection implements Reader, Renewed {
  readonly host: ConnectionHost;
  readonly client: ZooKeeperPath;
  readonly access: ZooKeeperAccess;
  /** The number that identifies this connection in the log. The state machine rejects writes from a
   * session's earlier connections (see `ZnodeWrite`). */
  readonly attachment: number;
  readonly output: Output;
  readonly out: JuteWriter;
  readonly watched = new Set<string>();
  readonly traffic = new Traffic();
  /** When the connection was accepted, milliseconds since 1970. */
  readonly establishedAt: number;
  session: LeaseId = 0;
  timeoutMillis = 0;
  identities: readonly Identity[];
  aliveUntil: number;
  readonly account: Account;
  readonly #admission: Admission;
  readonly #meter: ClientMeter;
  readonly #socket: ByteSocket;
  readonly #in = new JuteReader();
  readonly #open = new OpenRequests();
  readonly #authentication: Authentication;
  #phase: Phase = 'new';
  #connect: (Connect & { readonly sentAt: number }) | null = null;
  #sequence = 0;
  /** True if the newest unanswered request is a read that can take long, or that has no memory for
   * its answer. No further request is read until that read is answered. */
  #isLastHeavy = false;
  #isPaused = false;
  /** True while a password or a permission is being checked, or a `sync` or a session write waits.
   * Later requests are not read meanwhile. */
  #isChecking = false;
  /**
   * How many times bytes have arrived from the socket, and that count when this server last began
   * to catch up. With these counts, all `sync` requests that arrive together share one ReadIndex.
   */
  #receptions = 0;
  #syncedReceptions = 0;
  /** True while the user is over its rate limit, and no request is read. A delay and a check
   * (`#isChecking`) can overlap, so neither is a `Phase`. */
  #isDelayed = false;

  constructor(socket: ByteSocket, client: ZooKeeperPath, attachment: number, host: ConnectionHost) {
    this.host = host;
    this.#socket = socket;
    this.output = new Output(socket, host.lists);
    this.out = this.output.writer;
    this.client = client;
    this.attachment = attachment;
    this.identities = client.identities;
    this.access = new ZooKeeperAccess(host.authorizer, client);
    this.account = host.deps.memory.open(() => this.close('it holds memory without progress'));
    const disconnect = (): void => this.close('an operator has disconnected it');
    const address = client.remoteAddress;
    this.#meter = host.deps.meters.activity.open({ address, disconnect, socket });
    this.#meter.protocol = 'zookeeper';
    this.#admission = new Admission(this.account, this.access, this.#wake);
    this.#authentication = new Authentication(host.deps, this.access.principal);
    this.establishedAt = Math.floor(host.deps.clock.wallMillis());
    this.aliveUntil = host.deps.clock.monotonicMillis() + connectMillisMax;
    socket.on('close', () => {
      this.output.discard();
      if (!this.#closeIfDone()) this.#later();
    });
    socket.on('drain', () => {
      this.account.progress(this.output.drained());
      this.work();
    });
  }

  /** The number of requests that have no reply yet. */
  get outstanding(): number {
    return this.#open.length;
  }

  get isReadOnly(): boolean {
    return this.#phase === 'readOnly';
  }

  received(bytes: Uint8Array): void {
    if (this.#phase === 'closed' || this.#phase === 'ending') return;
    this.#in.push(bytes);
    this.#receptions += 1;
    // Any bytes keep the session alive, even a ping that waits behind events. The exception is
    // while a long list of children is being sent: a client that only pings would keep that list
    // open for ever.
    if (!this.output.hasList) this.#received(this.host.deps.clock.monotonicMillis());
    if (!this.output.isBlocked) this.account.progress(bytes.length);
    this.work();
  }

  /** Called regularly. Keeps the session alive while its requests wait in the queue of an
   * overloaded server, because the client's pings are then behind them, unread. */
  renewIfQueued(now: number): void {
    if (this.#admission.awaitsTurn && this.#isPaused && !this.output.isBusy) this.#received(now);
  }

  /** Closes the connection at once. The client's session stays alive. */
  close(reason: string): void {
    if (this.#end(reason)) this.#socket.destroy();
  }

  /** Closes the connection after the requests that it has read are answered. The client's session
   * stays alive. */
  finish(): void {
    if (this.#phase === 'serving') this.#phase = 'ending';
    this.#later();
  }

  /** Reads and answers as many requests as possible now, and sends the replies. */
  work(): void {
    this.#admission.inTurn(this.#in, this.#work);
  }

  readonly #work = (hasTurn: boolean): void => {
    if (this.#phase === 'closed') return;
    if (this.host.isOutdated) return this.close(outdatedReason);
    const now = this.host.deps.clock.monotonicMillis();
    if (now >= this.aliveUntil) return this.close('its session may have expired');
    try {
      this.#answerOpenReads();
      const isPaused = !(hasTurn && this.#readRequests(now)) && !this.#readsAhead();
      if (this.output.isDiscarded && this.#closeIfDone()) return;
      if (isPaused && !this.#isPaused) this.#socket.pause();
      else if (!isPaused && this.#isPaused) this.#socket.resume();
      this.#isPaused = isPaused;
      this.#flush();
    } catch (error) {
      this.#failed(error);
    }
    this.#reportMemory();
  };

  /** Closes the connection of a client that has left, unless received requests are still to be
   * handled: as in ZooKeeper, its writes are executed, such as `closeSession`.
   * @returns whether the connection is closed */
  #closeIfDone(): boolean {
    const isDone = this.#phase !== 'serving' || !(this.#isChecking || this.#in.hasFrame);
    if (isDone) this.close('the client has left');
    return isDone;
  }

  notify(frame: Uint8Array): void {
    // An event cannot wait for memory, so the connection closes if there is none. One log entry may
    // cause thousands of events before even a fast client reads any.
    if (!this.account.hasUrgentRoom(frame.length)) return this.close('its events have no memory');
    try {
      this.out.raw(frame);
      this.#sent();
    } catch (error) {
      this.#failed(error);
    }
    this.#later();
  }

  /** Called when the state machine has given this connection its session. Answers the connect
   * request. */
  connected({ id, password }: Readonly<ZnodeSession>, timeoutMillis: number): void {
    this.session = id;
    this.timeoutMillis = timeoutMillis;
    this.aliveUntil = 0;
    renewed(this, this.#connect?.sentAt ?? 0, timeoutMillis);
    this.#serverHello('serving', password);
    this.#later();
  }

  /** Called when the session has ended. Closes the connection, unless the client itself has asked
   * for the end and awaits the reply. */
  ended(): void {
    const last = this.#open.last()?.request;
    const isExpected = last?.kind === 'write' && last.code === opCode.closeSession;
    if (!isExpected) this.close('its session has ended');
  }

  /** Called when the state machine has applied or rejected this connection's oldest unanswered
   * write. Sends the reply. */
  written(error: ZkError, nodes: readonly Znode[]): void {
    if (this.#phase === 'connecting') return this.#rejected(error);
    if (error === zkError.sessionExpired || error === zkError.sessionMoved) {
      return this.close('its session has ended or moved');
    }
    try {
      const open = this.#open.shift();
      const { xid, request, arrivedAt, audited } = open;
      audited?.(errorName(error) ?? 'ok');
      const write = request as Write;
      writeWritten(this.out, write, { xid, zxid: this.host.znodes.zxid, error, nodes });
      this.#sent();
      const millis = this.host.deps.clock.monotonicMillis() - arrivedAt;
      for (const traffic of [this.traffic, this.host.traffic]) traffic.time(millis);
      this.traffic.answered(open, this.host.znodes.zxid, millis);
      this.#meter.count(ended(open, error, this.access.principal, 0));
      if (write.request.op === 'auth') {
        this.identities = this.host.znodes.sessions.get(this.session)?.identities ?? [];
        if (error !== zkError.none) this.#phase = 'ending';
      }
      this.#answerOpenReads();
    } catch (problem) {
      this.#failed(problem);
    }
    this.#later();
  }

  /** Handles the requests that have arrived, for at most one time slice.
   * @returns true if the connection now waits for more bytes from the socket */
  #readRequests(now: number): boolean {
    for (let count = 1; this.#mayRead(); count++) {
      const bytesMax = this.#phase === 'new' ? connectBytesMax : this.host.settings.requestBytesMax;
      if (!this.#admission.mayRead(this.#in, bytesMax)) return false;
      if (!this.#nextFrame()) return true;
      if (this.#phase === 'new') {
        this.#begin(readConnect(this.#in), now);
        continue;
      }
      if (count === 1) this.#received(now);
      const isLight = this.#request(now);
      this.#reportMemory();
      if (isLight && count % readsPerClockCheck !== 0) continue;
      if (!this.account.mustPause()) continue;
      this.host.schedule(this);
      return false;
    }
    return false;
  }

  /** Whether to keep reading the socket although requests must wait. A paused socket would show
   * neither pings nor that the client has left. */
  #readsAhead(): boolean {
    return this.#phase !== 'ending' && this.#admission.mayReadAhead(this.#in, this.output.isBusy);
  }

  /** Moves to the next request. @returns false if that request has not arrived completely. */
  #nextFrame(): boolean {
    if (!this.#in.nextFrame()) return false;
    this.traffic.received += 1;
    this.host.traffic.received += 1;
    return true;
  }

  #received(now: number): void {
    if (this.isReadOnly) this.aliveUntil = now + this.timeoutMillis;
    else if (this.#phase === 'serving') this.host.renewals.received(this, now);
  }

  #mayRead(): boolean {
    const phase = this.#phase;
    if (phase === 'connecting' || phase === 'ending' || phase === 'closed') return false;
    if (this.#isChecking || this.#isDelayed || this.#open.isFull) return false;
    // A write without memory would close the connection, so it waits for the connection's last one.
    if (this.#open.writes > 0 && this.host.deps.memory.hasManyWrites) return false;
    // No request may follow an unanswered expensive read. Reads between two writes are answered
    // while the state machine applies entries, so many expensive reads would block it.
    if (this.#isLastHeavy && this.#open.length > 0) return false;
    return !this.output.isBusy;
  }

  #begin(connect: Connect, now: number): void {
    const { settings, deps, isCutOff } = this.host;
    const { lastZxid, session } = connect;
    // The password is copied, so that the connection does not keep the request's buffer in memory.
    const given = Uint8Array.from(connect.password);
    const password = session === 0 ? deps.randomBytes(passwordBytes) : given;
    const asked = Math.max(connect.timeoutMillis, settings.timeoutMillisMin);
    const timeoutMillis = Math.min(asked, settings.timeoutMillisMax);
    this.#connect = { ...connect, password, timeoutMillis, sentAt: now };
    this.session = session;
    if (isCutOff) return this.#beginReadOnly(this.#connect, now);
    this.#phase = 'connecting';
    const { identities } = this;
    this.#submit({ op: 'connect', password, timeoutMillis, lastZxid, identities }, connectBytesMax);
  }

  /** Accepts a client in read-only mode, or closes the connection. A session that begins in this
   * mode exists only on this server. */
  #beginReadOnly({ mayBeReadOnly, lastZxid, password, timeoutMillis }: Connect, now: number): void {
    const { znodes, authorizer } = this.host;
    const known = znodes.sessions.get(this.session);
    const isForeign = known !== undefined && !isPassword(known, password);
    const { hasCaughtUp } = authorizer.local;
    if (mayBeReadOnly !== true || lastZxid > znodes.zxid || isForeign || !hasCaughtUp) {
      return this.close('this server has no leader');
    }
    this.session ||= this.attachment;
    this.timeoutMillis = timeoutMillis;
    this.aliveUntil = now + timeoutMillis;
    this.#serverHello('readOnly', password);
  }

  #rejected(error: ZkError): void {
    if (error === zkError.connectionLoss) {
      this.host.rejectedFutureZxid(this.client.remoteAddress, this.#connect?.lastZxid ?? 0);
    }
    if (error !== zkError.sessionExpired) return this.close(`no session: error ${error}`);
    this.session = 0;
    this.#serverHello('ending', new Uint8Array(passwordBytes));
    this.#later();
  }

  #serverHello(phase: Phase, password: Uint8Array): void {
    const isReadOnly = this.#connect?.mayBeReadOnly === null ? null : phase === 'readOnly';
    const { session: id, timeoutMillis } = this;
    this.#phase = phase;
    writeConnected(this.out, { timeoutMillis, id, password, isReadOnly });
    this.#sent();
  }

  /** Handles the request in the current frame.
   * @returns false if the request may have taken long, so that the caller checks the clock */
  #request(arrivedAt: number): boolean {
    const bytes = requestCost + this.#in.remaining;
    const [xid, code] = [this.#in.int(), this.#in.int()];
    if (code === opCode.ping) {
      writePong(this.out, this.host.znodes.zxid);
      this.#sent();
      return true;
    }
    const read = readRequest(code, this.#in);
    if (this.output.isDiscarded && read.kind !== 'write' && read.kind !== 'auth') return true;
    const operation = opNames.get(code) ?? 'unknown';
    const request = this.access.decide(operation) === null ? this.#prepare(read) : rejected;
    const arrived = { xid, code, bytes, arrivedAt, operation, read };
    const mustSync = request.kind === 'sync' && this.#syncedReceptions < this.#receptions;
    if (!mustSync && !this.access.mustCatchUp(request)) return this.#serve(arrived, request);
    this.#isChecking = true;
    this.#syncedReceptions = this.#receptions;
    this.host.authorizer.local.catchUp(
      this.#checked(() => {
        if (request.kind !== 'write') return void this.#serve(arrived, request);
        const at = this.access.firstDenied(request.request);
        if (at >= 0) this.access.audited(operation, request.request)?.('noAuth');
        this.#serve(arrived, at < 0 ? request : { kind: 'denied', write: request, at });
      }),
    );
    return true;
  }

  /** Answers a request, or queues it behind the unanswered requests.
   * @returns false if the request may have taken long */
  #serve(arrived: Arrived, request: Read | Write): boolean {
    const { xid, code, bytes, arrivedAt, operation, read } = arrived;
    const { tree } = this.host.znodes;
    const error = request.kind === 'known' ? request.error : zkError.none;
    const isLast = error === zkError.authFailed || error === zkError.unimplemented;
    if (isLast || code === opCode.closeSession) this.#phase = 'ending';
    const meter = this.host.meterOf(operation);
    const audited =
      request.kind === 'write' ? this.access.audited(operation, request.request) : undefined;
    const begun = meter.begin();
    const open = { xid, code, request, bytes, reservedBytes: 0, arrivedAt, meter, begun, audited };
    this.#delay(this.host.authorizer.limits.delay(this.access.principal));
    this.#isLastHeavy = request.kind !== 'write' && isHeavy(tree, request);
    if (request.kind !== 'write' && this.#open.length === 0 && this.#mayAnswer(request, 0)) {
      this.#answer(open, request);
      // In read-only mode, an `auth` request is answered here instead of going through the log, but
      // it must still log the user in.
      if (read.kind === 'auth' && !isLast) this.#logIn(read, () => undefined);
      return request.kind === 'node' && !this.#isLastHeavy;
    }
    if (request.kind !== 'write' && !this.#isLastHeavy) {
      // Memory for the answer is reserved now. If a write follows, the read must be answered before
      // that write is applied, and cannot wait for memory.
      const wanted = answerBytes(tree, request, this.#open.writtenBytes);
      if (this.account.hasRoom(wanted)) open.reservedBytes = wanted;
      else this.#isLastHeavy = true;
    }
    this.#open.push(open);
    if (request.kind !== 'write') return true;
    this.#sequence += 1;
    if (read.kind !== 'auth' || !this.#logIn(read, () => this.#submit(request.request, bytes))) {
      this.#submit(request.request, bytes);
    }
    return true;
  }

  /** Reads no further request for this time, milliseconds. */
  #delay(millis: number): void {
    if (millis === 0) return;
    this.#isDelayed = true;
    this.host.deps.clock.after(millis, () => {
      this.#isDelayed = false;
      this.work();
    });
  }

  /** Checks the password of an `auth` request, and then calls `then`.
   * @returns false if the request has no password to check; `then` is not called */
  #logIn(proof: Proof, then: () => void): boolean {
    this.#isChecking = this.access.logIn(proof, this.#checked(then));
    return this.#isChecking;
  }

  /** Creates the callback that ends an asynchronous check: it runs `then` and resumes reading.
   * After an error it closes the connection, so that the client tries another server. */
  #checked(then: () => void): (error: ErrorInfo | null) => void {
    return (error) => {
      // Wait for the next turn: no write may be proposed while the state machine applies an entry.
      this.host.deps.clock.afterTurn(() => {
        this.#isChecking = false;
        if (error !== null) return this.close(error.message);
        if (this.host.isOutdated) return this.close(outdatedReason);
        try {
          if (this.#phase !== 'closed') then();
        } catch (thrown) {
          this.#failed(thrown);
        }
        this.work();
      });
    };
  }

  /**
   * Verifies `auth` and `sasl` requests. In read-only mode, also replaces writes by their answers.
   */
  #prepare(read: ReturnType<typeof readRequest>): Read | Write {
    const isProof = read.kind === 'auth' || read.kind === 'sasl';
    const checked = isProof ? this.#authentication.check(read, this.client.identities) : read;
    return this.isReadOnly ? inReadOnlyMode(checked, this) : checked;
  }

  /** Sends a write to the log. A client without a login gets here only with writes for its session,
   * which a rate limit may delay. */
  #submit(request: ZnodeRequest, bytes: number): void {
    const millis = request.op === 'close' ? 0 : this.access.sessionDelay(bytes);
    if (millis === null) return this.close('too many sessions begin without a login');
    if (millis === 0) return this.#propose(request, bytes);
    const checked = this.#checked(() => this.#propose(request, bytes));
    this.#isChecking = true;
    this.host.deps.clock.after(millis, () => checked(null));
  }

  #propose(asked: ZnodeRequest, bytes: number): void {
    const { session, attachment } = this;
    const caller = asked.op === 'connect' || asked.op === 'auth' ? this.access.caller : undefined;
    const request = caller === undefined ? asked : { ...asked, caller };
    this.host.propose({ session, attachment, sequence: this.#sequence, request }, bytes);
  }

  /** Answers the queued reads that come before the first unanswered write. If such a write exists,
   * the reads cannot wait for a slow client, because they must not see that write. */
  #answerOpenReads(): void {
    while (this.#open.writes > 0 || !this.output.isBusy) {
      const { request, reservedBytes = 0 } = this.#open.at(0) ?? {};
      if (request === undefined || request.kind === 'write') return;
      if (!this.#mayAnswer(request, reservedBytes)) return;
      this.#answer(this.#open.shift(), request);
      this.#reportMemory();
    }
  }

  /** Whether a read can be answered now. False if it must wait for memory, or until another long
   * list of children has been sent. */
  #mayAnswer(read: Read, reservedBytes: number): boolean {
    const { znodes, lists } = this.host;
    const missing = missingBytes(this, read, reservedBytes);
    if (this.#open.writes > 0) return this.#admission.requireRoom(missing);
    if (missing > 0 && !this.#admission.hasRoom(missing)) return false;
    return !isLongList(znodes.tree, read) || lists.mayBegin(this.#wake);
  }

  readonly #wake = (): void => this.host.schedule(this);

  #answer(open: Open, read: Read): void {
    const before = this.output.heldBytes;
    const error = answerRead(this, open, read);
    this.#meter.count(ended(open, error, this.access.principal, this.output.heldBytes - before));
    this.#sent();
    this.traffic.answered(open, this.host.znodes.zxid, 0);
  }

  #sent(): void {
    this.traffic.sent += 1;
    this.host.traffic.sent += 1;
  }

  #flush(): void {
    if (this.#phase === 'closed') return;
    if (this.output.flush()) this.host.schedule(this);
    const owesReply = this.#isChecking || this.#open.length > 0 || !this.output.isEmpty;
    if (this.#phase !== 'ending' || owesReply) return;
    if (this.#end('it has its last reply')) closeSoon(this.#socket, this.host.deps.clock);
  }

  #later(): void {
    this.host.schedule(this);
    this.#reportMemory();
  }

  #reportMemory(): void {
    this.#meter.watches = this.watched.size;
    this.#admission.holds(this.#in, this.output.heldBytes + this.#open.heldBytes);
  }

  /** Closes the connection after an exception. So an error in our code ends only this connection,
   * not the server. */
  #failed(error: unknown): void {
    if (error instanceof WriterFull) return this.close(`${error.message} wait for the client`);
    if (error instanceof WireError || error instanceof ViewEndedError)
      return this.close(error.message);
    this.host.deps.log.error({ error: (error as Error).stack }, 'a request could not be answered');
    this.close('an internal error');
  }

  /** Marks the connection as closed, and releases its watches and memory.
   * @returns false if the connection was closed already. */
  #end(reason: string): boolean {
    if (this.#phase === 'closed') return false;
    this.#phase = 'closed';
    const { deps, watches } = this.host;
    deps.log.debug({ client: this.client.remoteAddress, reason }, 'ZooKeeper client gone');
    // The unanswered writes may still be applied, so the audit log records their outcome as
    // unknown.
    for (let at = 0; at < this.#open.length; at++) this.#open.at(at)?.audited?.('unknown');
    watches.removeAll(this);
    this.output.close();
    this.host.closed(this);
    this.account.close();
    this.#meter.close();
    return true;
  }
}
