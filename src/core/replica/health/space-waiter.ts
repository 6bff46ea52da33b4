/**
 * Retries writes that fail on a full disk while a server has no open log: when the server starts,
 * becomes a member, installs a snapshot, or starts over. An open log waits for space by itself
 * (docs/adr/0016).
 *
 * Invariant: only operations that may be interrupted at any step are repeated.
 */

import type { Timer } from '../../base/clock.ts';
import type { StateMachine } from '../../machine/state-machine.ts';
import { type DiskError, isOutOfSpace } from '../../storage/disk/disk.ts';
import type { DataDirectory } from '../data-directory.ts';
import type { PartDeps } from '../part-deps.ts';

/** The shortest pause between attempts, milliseconds. A pause also lasts at least as long as the
 * last attempt, which may have written most of a large store. */
const pauseMillisMin = 1000;

type Ended<T> = (error: DiskError | null, result: T | null) => void;

export interface SpaceWaiterDeps extends PartDeps<'clock' | 'log'> {
  /** Called when a wait for space begins, and when it has ended. @default nobody is told */
  readonly waitsForSpace?: (isWaiting: boolean) => void;
}

/** Makes operations wait for disk space instead of failing. */
export class SpaceWaiter {
  readonly #deps: SpaceWaiterDeps;
  readonly #entry = new AbortController();
  #isStopped = false;
  #pause: Timer | null = null;

  constructor(deps: SpaceWaiterDeps) {
    this.#deps = deps;
  }

  /** Wraps a data directory so that its operations wait. */
  around<Machine extends StateMachine>(directory: DataDirectory<Machine>): DataDirectory<Machine> {
    return {
      openIncoming: (...parameters) => directory.openIncoming(...parameters),
      saveAddresses: (addressBook) => directory.saveAddresses(addressBook),
      keepIdentity: (done) => {
        this.repeat((ended) => directory.keepIdentity((error) => ended(error, null)), done);
      },
      saveMembership: (own, done) => {
        this.repeat(
          (ended) => directory.saveMembership(own, (error) => ended(error, null)),
          done,
          this.#entry.signal,
        );
      },
      createLog: (own, base, done) => {
        this.repeat((ended) => directory.createLog(own, base, ended), done, this.#entry.signal);
      },
      installIncoming: (own, signal, done) => {
        this.repeat((ended) => directory.installIncoming(own, signal, ended), done, signal);
      },
    };
  }

  /** Ends the waits of a server that enters a cluster, with their last errors. A stop waits for
   * that entry, and would hang while the disk is full. */
  abandonEntry(): void {
    this.#entry.abort();
  }

  /** Cancels the waiting retry, and begins no more retries. */
  stop(): void {
    this.#isStopped = true;
    this.#pause?.cancel();
  }

  /** Repeats `work` while it fails for lack of space.
   * @param signal ends the waiting, with the last error */
  repeat<T>(work: (ended: Ended<T>) => void, done: Ended<T>, signal?: AbortSignal): void {
    const { clock, log, waitsForSpace } = this.#deps;
    let fullSince: number | null = null;
    const attempt = (): void => {
      const beganAt = clock.monotonicMillis();
      work((error, result) => {
        const now = clock.monotonicMillis();
        if (error === null && fullSince !== null) {
          log.info({ fullForMillis: Math.round(now - fullSince) }, 'the disk has space again');
        }
        const isFull = result === null && error !== null && isOutOfSpace(error);
        if (!isFull && fullSince !== null) waitsForSpace?.(false);
        if (!isFull || signal?.aborted) return done(error, result);
        if (fullSince === null) {
          const todo = 'free some space; until then this server takes no part in the cluster';
          log.error({ code: error.code, error: error.message, todo }, 'the disk is full');
          waitsForSpace?.(true);
        }
        fullSince ??= now;
        const giveUp = (): void => done(error, null);
        signal?.addEventListener('abort', giveUp);
        if (this.#isStopped) return;
        this.#pause = clock.after(Math.max(pauseMillisMin, now - beganAt), () => {
          signal?.removeEventListener('abort', giveUp);
          if (!signal?.aborted && !this.#isStopped) attempt();
        });
      });
    };
    attempt();
  }
}
