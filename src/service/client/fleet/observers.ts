/**
 * Those who follow what happens around a program: its loops over members, and its listeners of
 * gaps.
 *
 * Invariant: a loop begins with all members that the program knows, and then gets each change.
 */

import { QuorateError } from '../../../core/base/errors.ts';
import { type MemberChanges, ToldMembers } from '../../proto/client/member-events.ts';
import { MemberEvents } from '../readers/member-watch.ts';
import { AbortWatch } from '../support/abort.ts';
import type { Report } from './reports.ts';

/** The observers of one program. */
export class Observers {
  readonly #report: Report;
  readonly #watches = new Set<MemberEvents>();
  readonly #gapListeners = new Set<() => void>();
  /** The members, once a watch has asked for them. */
  #members: ToldMembers | null = null;

  constructor(report: Report) {
    this.#report = report;
  }

  /** Whether each server of the program must tell it the members. */
  get needsMembers(): boolean {
    return this.#members !== null;
  }

  /** @param until ends the watch without an error, unlike `signal` */
  watch(signal: AbortSignal | undefined, until: AbortSignal | undefined): MemberEvents {
    const ending = until && new AbortWatch(until, () => watch.close());
    const watch: MemberEvents = new MemberEvents(signal, () => {
      ending?.stop();
      this.#watches.delete(watch);
    });
    this.#watches.add(watch);
    if (this.#members !== null) watch.update(this.#members.whole);
    this.#members ??= new ToldMembers();
    return watch;
  }

  /** @returns a function that removes the listener */
  onGap(listener: () => void): () => void {
    const own = (): void => listener();
    this.#gapListeners.add(own);
    return () => void this.#gapListeners.delete(own);
  }

  membersChanged(changes: MemberChanges): void {
    for (const one of [this.#members, ...this.#watches]) one?.update(changes);
  }

  /** Tells all that the program of this name, which is their own, may have missed broadcasts. */
  missed(self: string): void {
    for (const watch of this.#watches) watch.missed(self);
    for (const listener of [...this.#gapListeners]) {
      try {
        listener();
      } catch (thrown) {
        const error = new QuorateError('HANDLER_FAILED', `${thrown}`);
        this.#report('a listener of onGap has thrown', error);
      }
    }
  }

  end(): void {
    for (const watch of this.#watches) watch.close();
  }
}
