/**
 * Hashes and checks passwords, and keeps an attacker from guessing them or keeping others out.
 * Hosts take turns in a queue of limited length. A host with too many wrong passwords is rejected
 * without a check. So is a host that has given a wrong password for a user whom many are guessing
 * at. The user can still log in from other hosts.
 *
 * A password that was right before needs no hash again. So thousands of clients can log in quickly
 * after a server has failed. Even such a check waits in the queue, because the cache would
 * otherwise allow fast guesses.
 */

import { createHmac, randomBytes, timingSafeEqual } from 'node:crypto';
import type { BaseDeps } from '../../../core/base/base-deps.ts';
import type { ErrorInfo } from '../../../core/base/errors.ts';
import type { Rate } from '../../../core/base/token-bucket.ts';
import { FairQueue } from '../../../core/transport/port/fair-queue.ts';
import type { Attempt } from '../../api/auth/logins.ts';
import type { Outcome } from '../../serving/api.ts';
import type { BcryptThread } from './bcrypt-thread.ts';

/** Most passwords that may wait to be hashed or checked. */
const waitingMax = 1024;

/** Most entries in the table of failed logins, and in the cache of right passwords. The oldest
 * entry is dropped first. */
const entriesMax = 10_000;

/** bcrypt uses only 72 bytes. Longer passwords are cut to this many characters at once. */
const passwordCharsMax = 73;

/** The allowed rates of wrong passwords: from one host, and for one user. At this rate, one host
 * can keep the bcrypt thread busy for a fifth of the time. */
const hostRate: Rate = { burst: 30, perSecond: 2 };
const userRate: Rate = { burst: 10, perSecond: 1 };

/** After a wrong password for a user, a host is suspect for this long, milliseconds. While that
 * user's rate of wrong passwords is exceeded, suspect hosts are rejected without a check. */
const suspectMillis = 60_000;

const busy: ErrorInfo = {
  code: 'OVERLOADED',
  message: 'too many passwords wait for their check: try again shortly',
};

const tooManyFailures: ErrorInfo = {
  code: 'OVERLOADED',
  message: 'too many wrong passwords: try again in a few seconds',
};

export interface PasswordsDeps extends BaseDeps {
  readonly thread: Pick<BcryptThread, 'hash'>;
}

interface Job {
  readonly run: () => void;
  readonly reject: (error: ErrorInfo) => void;
}

/** Hashes and checks passwords, with limits against guessing. */
export class Passwords {
  readonly #deps: PasswordsDeps;
  readonly #queue = new FairQueue<Job>(waitingMax);
  #isHashing = false;
  /** For each host, user, and pair of both: the time until which its wrong passwords count against
   * it, monotonic milliseconds. */
  readonly #failedUntil = new Map<string, number>();
  /** A cache of passwords that were right: an HMAC of each, by its bcrypt hash. The HMAC's key
   * exists only in this process. */
  readonly #right = new Map<string, Buffer>();
  readonly #key = randomBytes(32);

  constructor(deps: PasswordsDeps) {
    this.#deps = deps;
  }

  /** Hashes a new password. */
  hash(password: string, cost: number, answer: (outcome: Outcome<string>) => void): void {
    const reject = (error: ErrorInfo): void => answer({ ok: false, error });
    this.#add('', { reject, run: () => this.#hash(password, cost, answer) });
  }

  /** Checks a password against its bcrypt hash. Fails with OVERLOADED if the queue is full, or
   * after too many wrong passwords.
   * @param hash empty: no password fits */
  verify(attempt: Attempt, hash: string, answer: (outcome: Outcome<boolean>) => void): void {
    const password = attempt.password.slice(0, passwordCharsMax);
    const host = `host ${attempt.host}`;
    // Names that do not exist count as one user, so that they cannot fill the table.
    const user = `user ${hash === '' ? '' : attempt.name}`;
    const reject = (error: ErrorInfo): void => answer({ ok: false, error });
    const checked = (isRight: boolean): void => {
      if (!isRight) this.#failed(host, user);
      answer({ ok: true, value: isRight });
    };
    const run = (): void => {
      if (this.#isBlocked(host, user)) return reject(tooManyFailures);
      if (hash === '') return checked(false);
      const digest = createHmac('sha256', this.#key).update(password).digest();
      const right = this.#right.get(hash);
      if (right !== undefined && timingSafeEqual(right, digest)) return checked(true);
      this.#hash(password, hash, (outcome) => {
        if (!outcome.ok) return answer(outcome);
        // The lengths are compared first, because `timingSafeEqual` throws if they differ, and a
        // client of the library can store any text as a hash.
        const [made, stored] = [Buffer.from(outcome.value), Buffer.from(hash)];
        const isRight = made.length === stored.length && timingSafeEqual(made, stored);
        if (isRight) remember(this.#right, hash, digest);
        checked(isRight);
      });
    };
    this.#add(host, { reject, run });
  }

  /** Applies the limits against guessing to a password that was checked elsewhere.
   * @returns whether the password is right, and the login is not blocked */
  count(attempt: Omit<Attempt, 'password'>, isRight: boolean): boolean {
    const [host, user] = [`host ${attempt.host}`, `user ${attempt.name}`];
    if (this.#isBlocked(host, user)) return false;
    if (isRight) return true;
    this.#failed(host, user);
    return false;
  }

  #add(host: string, job: Job): void {
    this.#queue.add(host, job)?.reject(busy);
    this.#work();
  }

  #work(): void {
    while (!this.#isHashing && this.#queue.size > 0) this.#queue.next()?.run();
  }

  #hash(password: string, salt: string | number, answer: (outcome: Outcome<string>) => void) {
    this.#isHashing = true;
    this.#deps.thread.hash(password, salt, (result) => {
      this.#isHashing = false;
      if (typeof result === 'string') answer({ ok: true, value: result });
      else {
        this.#deps.log.error({ error: result.message }, 'a password could not be hashed');
        answer({ ok: false, error: busy });
      }
      this.#work();
    });
  }

  #isBlocked(host: string, user: string): boolean {
    const now = this.#deps.clock.monotonicMillis();
    const millisLeft = (name: string): number => (this.#failedUntil.get(name) ?? now) - now;
    const isExhausted = (name: string, { burst, perSecond }: Rate): boolean =>
      (millisLeft(name) * perSecond) / 1000 > burst - 1;
    return (
      isExhausted(host, hostRate) ||
      (isExhausted(user, userRate) && millisLeft(`${host} ${user}`) > 0)
    );
  }

  #failed(host: string, user: string): void {
    const now = this.#deps.clock.monotonicMillis();
    const count = (name: string, { perSecond }: Rate): void => {
      const from = Math.max(now, this.#failedUntil.get(name) ?? now);
      remember(this.#failedUntil, name, from + 1000 / perSecond);
    };
    count(host, hostRate);
    count(user, userRate);
    const pair = `${host} ${user}`;
    if ((this.#failedUntil.get(pair) ?? now) <= now) {
      this.#deps.log.warn({ attempt: pair }, 'a login has failed');
    }
    remember(this.#failedUntil, pair, now + suspectMillis);
  }
}

function remember<T>(table: Map<string, T>, name: string, value: T): void {
  table.delete(name);
  table.set(name, value);
  if (table.size > entriesMax) table.delete(table.keys().next().value ?? '');
}
