/**
 * Makes the lines of the audit log: who changed what, from where, and with which result. Rejected
 * requests and failed logins are logged too. Source: docs/adr/0028.
 *
 * Invariant: a line has names, but never a value, a record, a password, a hash or a token. So each
 * field is chosen here, and no request is copied.
 */

import type { Clock } from '../../../core/base/clock.ts';
import { decodeUtf8 } from '../../../core/base/text/utf8.ts';
import { KeyedTokenBucket } from '../../../core/base/token-bucket.ts';
import type { OperatorRequest } from '../../../core/wire/operator-methods.ts';
import { formatLeaseId } from '../../model/lease-id.ts';
import type { Outcome } from '../../serving/api.ts';
import type {
  Access,
  AuthChange,
  Caller,
  NameRange,
  Need,
} from '../../state/commands/auth-commands.ts';
import { needOf, type UntaggedCommand } from '../../state/commands/built-commands.ts';
import type { Command, Reply } from '../../state/commands/commands.ts';
import type { WriteAnswer } from '../common/server-session.ts';
import type { LoginOptions } from './logins.ts';

/** The rate at which rejected requests get a line in the audit log. Anyone can cause rejections, so
 * they must not fill the disk, or crowd out the changes. */
const rejectionRate = { burst: 1000, perSecond: 100 };

/** The longest name in a line of the audit log, bytes, and the most targets in a line. */
const nameBytesMax = 1024;
const targetsMax = 1000;

/** The commands that get no line in the audit log, because they only maintain a client's sessions
 * and leases. */
const unlogged: ReadonlySet<string> = new Set(['registerSession', 'closeSession', 'renewLeases']);

/** The object of a change in a line of the audit log, such as `{ key: 'a' }` or `{ user: 'ann'
 * }`. */
export type Target = Readonly<Record<string, string | number>>;

/** The sender of a request, as the audit log shows it. `Principal` implements this interface. */
export interface Actor {
  readonly protocol: string;
  readonly host: string | undefined;
  readonly caller: Pick<Caller, 'name'>;
  /** True if the client has the secret of the cluster. */
  readonly isRoot: boolean;
}

/** Turns requests and their results into lines of the audit log, without values or secrets. */
export class Audit {
  readonly #clock: Pick<Clock, 'wallMillis' | 'monotonicMillis'>;
  readonly #write: (line: object) => void;
  readonly #rejections = new KeyedTokenBucket(() => this.#clock.monotonicMillis());
  /** The number of rejections that the rate limit has dropped since the last logged rejection. */
  #skipped = 0;

  constructor(clock: Pick<Clock, 'wallMillis' | 'monotonicMillis'>, write: (line: object) => void) {
    this.#clock = clock;
    this.#write = write;
  }

  /** Writes the line for a change to the audit log.
   * @param result `ok`, or the name of an error
   * @param more further fields of the line */
  record(actor: Actor, operation: string, targets: readonly Target[], result: string, more = {}) {
    this.#write({
      time: new Date(this.#clock.wallMillis()).toISOString(),
      user: actor.caller.name.slice(0, nameBytesMax),
      ...(actor.isRoot && { secret: true }),
      from: actor.host ?? '',
      protocol: actor.protocol,
      operation,
      targets: targets.slice(0, targetsMax),
      ...(targets.length > targetsMax && { moreTargets: targets.length - targetsMax }),
      result,
      ...more,
    });
  }

  /** Logs a request that was rejected before it began, unless rejections exceed their rate
   * limit. */
  rejected(actor: Actor, operation: string, need: Need, result: string): void {
    if (this.#rejections.take('', rejectionRate) > 0) {
      this.#skipped += 1;
      return;
    }
    // Even a client without a login can choose these names, so only four are logged.
    const targets = typeof need === 'string' ? [] : need.slice(0, 4).map(targetOf);
    const skipped = this.#skipped > 0 ? { rejectionsSkipped: this.#skipped } : {};
    this.#skipped = 0;
    this.record(actor, operation, targets, result, skipped);
  }

  /** Wraps the callback `answer`, so that the outcome of the command is first written to the audit
   * log. */
  command(actor: Actor, command: Command | UntaggedCommand, answer: WriteAnswer): WriteAnswer {
    if (unlogged.has(command.op)) return answer;
    const { op } = command.op === 'writeOnce' ? command.write : command;
    const operation =
      command.op === 'changeAuth' || command.op === 'changeStream' ? command.change.kind : op;
    const targets = targetsOf(command);
    return (outcome) => {
      const { index } = outcome;
      if (outcome.ok) this.#replied(actor, operation, targets, outcome.value);
      else this.record(actor, operation, targets, outcome.error.code, index ? { index } : {});
      answer(outcome);
    };
  }

  /** Wraps the callback `answer`, so that the outcome of an operator's request is first written to
   * the audit log. Requests that change nothing are not logged. */
  operation<Result extends Outcome<unknown>>(
    actor: Actor,
    request: OperatorRequest,
    answer: (outcome: Result) => void,
  ): (outcome: Result) => void {
    const target = operatorTarget(request);
    if (target === null) return answer;
    return (outcome) => {
      this.record(actor, request.type, [target], outcome.ok ? 'ok' : outcome.error.code);
      answer(outcome);
    };
  }

  /** Wraps the options for logins, so that failed logins are written to the audit log. */
  logins(options: LoginOptions): LoginOptions {
    const failed = ({ name, host }: { name: string; host: string | undefined }, result: string) => {
      this.rejected({ protocol: '', host, caller: { name }, isRoot: false }, 'logIn', [], result);
    };
    return {
      ...options,
      verify: (attempt, hash, answer) =>
        options.verify(attempt, hash, (outcome) => {
          if (!outcome.ok) failed(attempt, outcome.error.code);
          else if (!outcome.value) failed(attempt, 'UNAUTHENTICATED');
          answer(outcome);
        }),
      count: (attempt, isRight) => {
        const counts = options.count(attempt, isRight);
        if (!counts) failed(attempt, isRight ? 'OVERLOADED' : 'UNAUTHENTICATED');
        return counts;
      },
    };
  }

  #replied(actor: Actor, operation: string, targets: readonly Target[], reply: Reply): void {
    const result = (reply.kind === 'authChanged' ? reply.error : null) ?? 'ok';
    const all = reply.kind === 'leaseGranted' ? [{ lease: formatLeaseId(reply.lease) }] : targets;
    this.record(actor, operation, all, result, {
      ...(reply.kind === 'txn' && { succeeded: reply.succeeded }),
      ...('revision' in reply && { revision: reply.revision }),
      index: reply.index,
    });
  }
}

function targetsOf(command: Command | UntaggedCommand): readonly Target[] {
  if (command.op === 'changeAuth') return [authTarget(command.change)];
  if (command.op === 'editZnodes') return command.edits.map(({ path }) => znodeTarget(path));
  if (command.op === 'putEach')
    return command.puts.flatMap((put) => targetsOf(put as UntaggedCommand));
  const need = needOf(command);
  if (typeof need === 'string') return [];
  return need.filter(({ access }) => access === 'write').map(targetOf);
}

function targetOf(access: Access): Target {
  if ('range' in access) return rangeTarget(access.range);
  return { lease: access.lease === 'all' ? 'all' : formatLeaseId(access.lease) };
}

/** A range of names as a target in the audit log, such as `{ key: 'a', end: 'b' }` or `{ stream:
 * 'a' }`. */
function rangeTarget({ space, key, end }: NameRange): Target {
  return { ...field((space ?? 'keys').slice(0, -1), key), ...(end && field('end', end)) };
}

/** A name as the field `label` of a line. A name that is not UTF-8, or is cut within a character,
 * is written in hexadecimal, and its label ends in `Hex`. */
function field(label: string, name: Uint8Array): Target {
  const start = name.subarray(0, nameBytesMax);
  const text = decodeUtf8(start);
  return text === null ? { [`${label}Hex`]: start.toHex() } : { [label]: text };
}

/** A znode as a target in the audit log. A long path is cut. */
export function znodeTarget(path: string): Target {
  return { znode: path.slice(0, nameBytesMax) };
}

function authTarget(change: AuthChange): Target {
  return {
    ...('user' in change && { user: change.user }),
    ...('role' in change && { role: change.role }),
    ...('range' in change && rangeTarget(change.range)),
    ...('permission' in change && {
      access: change.permission.access,
      ...rangeTarget(change.permission),
    }),
    ...('limits' in change && change.limits),
  };
}

function operatorTarget(request: OperatorRequest): Target | null {
  if (request.type === 'setPolicy') return { policy: request.text };
  if (!('name' in request) || request.type === 'why') return null;
  return { member: request.name.slice(0, nameBytesMax) };
}
