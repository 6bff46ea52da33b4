/**
 * Decides what the client of one stream may do. It is root if it has the secret of the cluster and
 * does not log in. Source: docs/adr/0094.
 *
 * Invariants: a client without the secret writes only in a session of its user, so the machine
 * checks each write, also if this server has not learned yet that authentication is on. A
 * stream ends when its user loses any permission, before a watch or a follow gets a later change.
 * The client then connects again, and what it had open is checked again.
 */

import type { ErrorInfo } from '../../base/errors.js';
import type { LeaseId } from '../../base/lease-id.js';
import {
  type AuthState,
  action,
  grantedTo,
  type Need,
  named,
  toRead,
  toUseLease,
  toWrite,
} from '../../machine/commands/auth-commands.js';
import { needOf, prefixed, toConsume } from '../../machine/commands/built-commands.js';
import type { Command, Reply } from '../../machine/commands/commands.js';
import type { AppliedEntry, Outcome, ReplicaApi } from '../../replica/api.js';
import type { ClientRequest, Login } from '../../wire/client/client-messages.js';
import { encodeCommand } from '../../wire/log/command-codec.js';
import { type Credentials, type Gate, Pass, permissionsUnknown } from '../base/gate.js';
import type { OpenWatches } from '../base/user-limits.js';

/** These have no effect without other requests. */
type Notice = 'login' | 'seen' | 'credit' | 'cancel';

/** A request that needs a permission. */
export type Checked = Exclude<ClientRequest, { readonly type: Notice }>;

/** The result of a command. `entry` is later than the reply's own if the command was a repeat. */
type Executed = Outcome<Reply> & { readonly entry?: AppliedEntry };

type Rules = {
  readonly [Type in Exclude<Checked['type'], 'command'>]: (
    request: Extract<Checked, { readonly type: Type }>,
  ) => Need;
};

const toLogIn = (): Need => [];
const toReadStream = ({ stream }: { stream: string }): Need => [toRead(named('streams', stream))];
const toReadAll = ({ prefix }: { prefix: string }): Need => [toRead(prefixed('streams', prefix))];
const toChangeMembers = (): Need => [toWrite(action('members'))];

/** A new request does not compile without its rule. */
const rules: Rules = {
  read: toReadStream,
  tail: toReadStream,
  follow: toReadStream,
  groups: toReadStream,
  streams: toReadAll,
  followPrefix: toReadAll,
  awaitGroup: toConsume,
  readKeys: ({ op }) => needOf(op),
  watch: (range) => [toRead(range)],
  progress: toLogIn,
  lease: ({ lease, withKeys }) => (withKeys ? [{ access: 'read', lease }] : []),
  leases: () => [{ access: 'read', lease: 'all' }],
  status: toLogIn,
  consoleLink: toLogIn,
  plan: toLogIn,
  why: toLogIn,
  history: toLogIn,
  policy: toLogIn,
  setPolicy: () => [toWrite(action('policy'))],
  leave: toChangeMembers,
  transferLeader: toChangeMembers,
  removeMember: toChangeMembers,
  auth: () => 'root',
  backup: () => 'root',
};

/** The machine does not check these, so the server first catches up with the cluster. */
const changes: ReadonlySet<string> = new Set<Checked['type']>([
  'setPolicy',
  'leave',
  'transferLeader',
  'removeMember',
]);

const foreignSession: ErrorInfo = {
  code: 'SESSION_EXPIRED',
  message: 'this session does not exist, or belongs to another login: open a new one',
};

/** Authorizes the requests of one stream of the native protocol. */
export class NativeAccess {
  readonly #gate: Gate;
  readonly #client: Credentials['client'];
  #pass: Pass;
  #isLoggingIn = false;
  /** Why the login has failed; null: it has not. */
  #failure: ErrorInfo | null = null;
  /** Whether a request or the login has passed because authentication was off. */
  #wasFree = false;
  /** The last session that it has opened. A server with a full disk may not have applied that. */
  #openedSession: number | null = null;
  /** Users and roles as they were when requests passed. */
  readonly #admittedBy = new Set<AuthState>();

  constructor(gate: Gate, client: Credentials['client']) {
    this.#gate = gate;
    this.#client = client;
    this.#pass = new Pass(gate, 'native', { client, token: undefined });
  }

  get isRoot(): boolean {
    return this.#pass.isRoot;
  }

  /** Whether it has neither the secret nor a valid login, and is not waiting for one. */
  get isStranger(): boolean {
    if (!this.#client.needsLogin || this.#isLoggingIn) return false;
    return this.#pass.denial(toLogIn) !== null;
  }

  /** From now on the client has only the permissions of this login.
   * @param done gets an error that another attempt may not have; else null */
  logIn(login: Login, done: (error: ErrorInfo | null) => void): void {
    const client = { ...this.#client, isRoot: false };
    const token = 'token' in login ? login.token : undefined;
    const pass = new Pass(this.#gate, 'native', { client, token });
    this.#pass = pass;
    this.#isLoggingIn = true;
    const checked = (error: ErrorInfo | null): void => {
      this.#isLoggingIn = false;
      // No password was checked, so the client must send it again when that changes.
      this.#wasFree ||= !this.#gate.hasUsers;
      if (error?.code === 'UNAUTHENTICATED') this.#failure = error;
      // This reads a token while it is fresh.
      else if (pass.denial(toLogIn) === null) this.#passed();
      done(this.#failure === null ? error : null);
    };
    this.#gate.local.catchUpIfLed(() => {
      if ('token' in login) checked(null);
      else pass.logIn(login.user, login.password, checked);
    });
  }

  /** Whether a request may begin without a look at the newest state of the cluster.
   * @param command what it contains, if it is a command */
  mayBegin(request: Checked, command: Command | null): boolean {
    if (this.isRoot) return true;
    const isAboutServers = command === null && rules[request.type as keyof Rules] === toLogIn;
    if (!isAboutServers && !this.#gate.local.hasCaughtUp) return false;
    const session = sessionOf(command) ?? 0;
    const isNew = session > this.#gate.replica.appliedIndex && session !== this.#openedSession;
    if (isNew || changes.has(request.type)) return false;
    if (command?.op === 'renewLeases' && !command.leases.every(this.#mayRenew)) return false;
    return this.denial(request, command) === null;
  }

  /** Why a request is not allowed now; null: it is. */
  denial(request: Checked, command: Command | null): ErrorInfo | null {
    if (this.isRoot) return null;
    if (this.#failure !== null) return this.#failure;
    // Servers without a secret ask each other for the status. Such a link has no token.
    const isPublic = request.type === 'status' || request.type === 'consoleLink';
    if (isPublic && !this.#client.needsLogin) return null;
    const rule = rules[request.type as keyof Rules] as (request: Checked) => Need;
    const denial = this.#pass.denial(() => (command ? this.#needOf(command) : rule(request)));
    if (denial === null) this.#passed();
    return denial;
  }

  /** Waits until this server has the newest permissions. */
  catchUp(request: Checked, answer: (error: ErrorInfo | null) => void): void {
    if (this.#failure !== null) return answer(this.#failure);
    const isStale = 'consistency' in request && request.consistency === 'stale';
    const { local, replica } = this.#gate;
    // A stale read does not wait for an election, and its client must learn why it fails.
    if (isStale && !local.hasCaughtUp && replica.leaderless() !== null) {
      return answer(permissionsUnknown);
    }
    local.catchUp((error) => {
      // The client would take a full disk for that of the leader, and stay here.
      answer(error?.code === 'DISK_FAILED' ? { ...error, code: 'BEHIND' } : error);
    });
  }

  /** See `Gate.decide`. */
  decide(operation: string, denial: ErrorInfo | null): ErrorInfo | null {
    return this.#gate.decide(this.#pass, operation, denial);
  }

  /** See `Gate.operate`. */
  readonly operate: ReplicaApi['operate'] = (...words) => this.#gate.operate(this.#pass, ...words);

  /** See `UserLimits.watchFault`. */
  watchFault(own: OpenWatches): ErrorInfo | null {
    return this.#gate.limits.watchFault(this.#pass, own);
  }

  /** Executes a command that has passed `denial`. @param bytes its encoding */
  execute(command: Command, bytes: Uint8Array, done: (outcome: Executed) => void): void {
    const { replica, audit } = this.#gate;
    const answer = audit?.command(this.#pass, command, done) ?? done;
    if (this.isRoot) return replica.execute(bytes, answer);
    const { caller } = this.#pass;
    if (command.op === 'registerSession') {
      return replica.execute(encodeCommand({ op: 'registerCaller', caller }), (outcome) => {
        if (outcome.ok) this.#openedSession = outcome.value.index;
        answer(outcome);
      });
    }
    if ('tag' in command && command.tag === null) {
      return this.#gate.sessionOf(caller).execute(command, answer);
    }
    if (command.op === 'renewLeases') {
      // No lease has the id 0. The client loses only those that it may not renew.
      const leases = command.leases.map((lease) => (this.#mayRenew(lease) ? lease : 0));
      return replica.execute(encodeCommand({ ...command, leases }), answer);
    }
    if (this.#owns(command)) return replica.execute(bytes, answer);
    // As the machine says it, so the client moves its writes to a new session.
    answer({ ok: true, value: { kind: 'refused', error: foreignSession, index: 0, term: 0 } });
  }

  /** Users or roles have changed. @returns whether the stream must end */
  hasLostAccess(): boolean {
    const state = this.#gate.replica.auth?.state;
    if (this.isRoot) return false;
    if (this.#wasFree) return state?.tokenKey != null;
    // The client tries its password again.
    if (this.#failure !== null) return true;
    const earlier = [...this.#admittedBy];
    const isLost = (before: AuthState): boolean =>
      before.tokenKey !== state?.tokenKey ||
      this.#pass.denial(({ name }) => grantedTo(before, name)) !== null;
    this.#admittedBy.clear();
    if (earlier.length > 0) this.#passed();
    return earlier.some(isLost);
  }

  #passed(): void {
    const state = this.#gate.replica.auth?.state;
    if (state?.tokenKey == null) this.#wasFree = true;
    else this.#admittedBy.add(state);
  }

  /** What a command needs at the server. A command of a session may be a repeat of one that was
   * applied, so only the machine can refuse it. */
  #needOf(command: Command): Need {
    if (command.op === 'renewLeases') {
      return command.leases.some(this.#mayRenew) ? [] : command.leases.map(toUseLease);
    }
    return command.op === 'registerSession' || sessionOf(command) !== null ? [] : needOf(command);
  }

  readonly #mayRenew = (lease: LeaseId): boolean =>
    this.#pass.denial(() => [toUseLease(lease)]) === null;

  /** The numbers of sessions are easy to guess. */
  #owns(command: Command): boolean {
    const session = sessionOf(command);
    if (session === null || session === this.#openedSession) return true;
    const owner = this.#gate.replica.state?.callerOf(session);
    const { name, passwordIndex } = this.#pass.caller;
    return owner?.name === name && owner.passwordIndex === passwordIndex;
  }
}

/** The session that a command uses or closes. Its number is that of the entry that opened it. */
function sessionOf(command: Command | null): number | null {
  if (command?.op === 'closeSession') return command.session;
  return command !== null && 'tag' in command ? (command.tag?.session ?? null) : null;
}
