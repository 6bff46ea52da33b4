/**
 * All key watches of this server's clients. The live group receives each change as it is applied. A
 * watch that is behind (it asked for past revisions, or its client was too slow) reads the history
 * in a catch-up group with others, then joins the live group. So nothing is queued for a slow watch
 * but its position. All reported changes are committed and applied.
 *
 * Invariant: watches in the live group have received everything before its `next`. Compaction
 * removes no change that the live group has not passed, unless the server ends its hold.
 */

import type { ErrorInfo } from '../../../core/base/errors.ts';
import { Lane } from '../../../core/base/scheduler.ts';
import type { PartDeps } from '../../../core/replica/part-deps.ts';
import type { WatchRequest } from '../../proto/client/client-messages.ts';
import { compactedAway, type KeyStoreView, validateHistory } from '../../state/keys/key-values.ts';
import type { ClientWatches, WatchListener } from '../api.ts';
import { KeyWatch, TimeSlice, WatcherGroup, type WatchOwner } from './watcher-group.ts';

/** The most watches per catch-up group. Larger groups read the history less often, but move to the
 * live group all at once, which takes some milliseconds. */
const watchesTogether = 4096;

/** If more than this number of a client's watches are behind, `progress` reports no revision. */
const behindReportedMax = 1000;

/** What `KeyWatches` depends on. */
export interface KeyWatchesDeps extends PartDeps<'clock'> {
  /**
   * Returns the key history that this server has applied; null while the server has no open store.
   */
  readonly store: () => KeyStoreView | null;
  /** Protects the changes from `revision` on against compaction for a limited time
   * (`ReadHolds.renew`). */
  readonly renewHold: (revision: number) => void;
  /** Returns why no watch can begin on this server now; null if watches can begin. */
  readonly error: () => ErrorInfo | null;
}

/** The key watches of one server. */
export class KeyWatches {
  /** The number of watches of all clients of this server. */
  count = 0;
  readonly #deps: KeyWatchesDeps;
  /** The groups have a lane each, so that neither can starve the other. */
  readonly #lanes: Readonly<Record<'live' | 'catchingUp', Lane>>;
  #live = new WatcherGroup(1);
  /** The group of watches that is catching up on the history now, and the watches that wait for the
   * next such group. */
  #catchingUp: WatcherGroup | null = null;
  readonly #queue: KeyWatch[] = [];
  #isAwake = false;
  /** Lets compaction remove the changes that the up-to-date watches have not been sent yet;
   * undefined if no changes are protected. */
  #release: (() => void) | undefined;

  constructor(deps: KeyWatchesDeps) {
    this.#deps = deps;
    const lane = () => new Lane(deps.clock, 'clients');
    this.#lanes = { live: lane(), catchingUp: lane() };
  }

  /** The first revision that has not been sent completely to the up-to-date watches (the live
   * group). */
  get next(): number {
    return this.#live.next;
  }

  /** Creates the watches of one client. */
  of(listener: WatchListener): ClientWatches {
    return new WatchesOfClient(listener, this, this.#deps.error);
  }

  /** Sends newly applied changes to the watches, in a later turn of the event loop. Call it after
   * each batch of applied entries. */
  applied(): void {
    if (this.#live.index.size === 0) return;
    const { revision = 0, beganAnewAt = 0 } = this.#deps.store() ?? {};
    // A restore from a backup skips revisions. Unless all watches are checked again, a watch for a
    // skipped revision would wait forever.
    if (this.#live.next <= beganAnewAt) this.renewed();
    else if (this.#live.next <= revision) this.#wake();
  }

  /** Makes every watch look up its position again, after a snapshot or a restore has replaced the
   * key history. The new history may end elsewhere or be compacted further. */
  renewed(): void {
    const all = [...this.#live.disband(), ...(this.#catchingUp?.disband() ?? [])];
    this.#live = new WatcherGroup(1);
    this.#catchingUp = null;
    for (const watch of all) this.enqueue(watch);
    if (this.#queue.length > 0) this.#wake();
  }

  /** Queues a watch for a catch-up group, which sends it all changes from its position on. */
  enqueue(watch: KeyWatch): void {
    watch.state = 'queued';
    watch.owner.behind.add(watch);
    this.#queue.push(watch);
    this.#wake();
  }

  /** Handles a watch that pauses because its client cannot receive. If the watch is at a large
   * revision, that revision is protected for a while, or a compaction could remove it before the
   * client has all of it. */
  paused({ next }: KeyWatch): void {
    if (this.#deps.store()?.isLarge(next) === true) this.#deps.renewHold(next);
  }

  /** Removes a watch for good. */
  end(watch: KeyWatch): void {
    this.count -= 1;
    const { state } = watch;
    if (state instanceof WatcherGroup) state.remove(watch);
    watch.state = 'over';
    watch.owner.behind.delete(watch);
    this.#renewHold();
  }

  #wake(): void {
    if (this.#isAwake) return;
    this.#isAwake = true;
    this.#deps.clock.afterTurn(() => {
      this.#isAwake = false;
      const store = this.#deps.store();
      if (store !== null) this.#work(store);
    });
  }

  #work(store: KeyStoreView): void {
    this.#dropLost(this.#live, store.sweptRevision);
    const isLive = this.#live.advance(store, new TimeSlice(this.#lanes.live));
    const isCaughtUp = this.#catchUp(store, new TimeSlice(this.#lanes.catchingUp));
    this.#renewHold();
    if (!isLive || !isCaughtUp) this.#wake();
  }

  /** Sends past changes to the watches that are behind.
   * @returns false if the time slice ended before all watches had caught up */
  #catchUp(store: KeyStoreView, timeSlice: TimeSlice): boolean {
    while (this.#catchingUp !== null || this.#queue.length > 0) {
      const group = this.#catchingUp ?? this.#nextGroup(store);
      this.#catchingUp = group;
      this.#dropLost(group, Math.max(store.compactedRevision, store.sweptRevision));
      if (!group.advance(store, timeSlice)) return false;
      this.#catchingUp = null;
      for (const watch of group.disband()) this.#join(watch, store);
      if (timeSlice.did(watchesTogether)) return this.#queue.length === 0;
    }
    return true;
  }

  /**
   * Makes a catch-up group of queued watches. The group starts at the lowest of their positions.
   */
  #nextGroup(store: KeyStoreView): WatcherGroup {
    const batch = this.#queue.splice(0, watchesTogether);
    for (const watch of batch) {
      // A watch inside the revisions that an import skipped must fail, because its client has seen
      // changes that this store does not have.
      const error = validateHistory(store, watch.next - 1) && validateHistory(store, watch.next);
      if (error !== null && watch.state === 'queued') watch.owner.lost(watch, error);
    }
    const waiting = batch.filter(({ state }) => state === 'queued');
    let next = store.revision + 1;
    let checkedCount = 0;
    for (const watch of waiting) {
      const own = watch.rest?.count ?? watch.skipped;
      if (watch.next < next || (watch.next === next && own < checkedCount))
        [next, checkedCount] = [watch.next, own];
    }
    const group = new WatcherGroup(next, checkedCount);
    for (const watch of waiting) group.add(watch);
    return group;
  }

  /** Ends the watches whose position is before the oldest revision that they may get. */
  #dropLost(group: WatcherGroup, oldest: number): void {
    if (group.next >= oldest) return;
    for (const watch of group.disband()) {
      // Ending an earlier watch calls its listener, which may have cancelled this watch.
      if (watch.state === 'over') continue;
      if (watch.next >= oldest) group.add(watch);
      else watch.owner.lost(watch, compactedAway(watch.next, oldest));
    }
    group.skipTo(oldest);
  }

  /** Moves a watch that has caught up into the group of up-to-date watches (the live group), which
   * is not ahead of the watch. */
  #join(watch: KeyWatch, { revision }: KeyStoreView): void {
    watch.owner.behind.delete(watch);
    // An empty live group does not follow new revisions, so its position is old. Without the skip,
    // the group would scan changes that no watch needs.
    if (this.#live.index.size === 0) this.#live.skipTo(revision + 1);
    this.#live.add(watch);
  }

  /** Protects the changes that the live group still has to report from compaction. */
  #renewHold(): void {
    this.#release?.();
    this.#release =
      this.#live.index.size === 0 ? undefined : this.#deps.store()?.hold(this.#live.next);
  }
}

/** The watches of one client. */
class WatchesOfClient implements ClientWatches, WatchOwner {
  readonly listener: WatchListener;
  readonly behind = new Set<KeyWatch>();
  readonly #all: KeyWatches;
  readonly #error: () => ErrorInfo | null;
  readonly #watches = new Map<number, KeyWatch>();
  /** False while no watch waits for its client. `drained` is called after each message. */
  #mayHaveWaiting = false;

  constructor(listener: WatchListener, all: KeyWatches, error: () => ErrorInfo | null) {
    this.listener = listener;
    this.#all = all;
    this.#error = error;
  }

  get size(): number {
    return this.#watches.size;
  }

  paused(watch: KeyWatch): void {
    this.#mayHaveWaiting = true;
    this.behind.add(watch);
    this.#all.paused(watch);
  }

  lost(watch: KeyWatch, why: ErrorInfo): void {
    watch.state = 'over';
    this.behind.delete(watch);
    if (this.#watches.delete(watch.id)) this.#all.count -= 1;
    this.listener.lost(watch.id, why);
  }

  watch(id: number, request: WatchRequest): ErrorInfo | null {
    const error = this.#error();
    if (error !== null) return error;
    if (this.#watches.has(id)) {
      return { code: 'BAD_REQUEST', message: `id ${id} watches already` };
    }
    const watch = new KeyWatch(id, this, request);
    this.#watches.set(id, watch);
    this.#all.count += 1;
    this.#all.enqueue(watch);
    return null;
  }

  resume(id: number): void {
    const watch = this.#watches.get(id);
    if (watch?.state === 'waiting' && watch.mayBeReported) this.#all.enqueue(watch);
  }

  cancel(id: number): void {
    const watch = this.#watches.get(id);
    if (watch === undefined) return;
    this.#watches.delete(id);
    this.#all.end(watch);
  }

  drained(): void {
    if (!this.#mayHaveWaiting) return;
    for (const { id } of this.behind) this.resume(id);
    this.#mayHaveWaiting = this.behind.size > 0;
  }

  progress(): { readonly revision: number; readonly behind: readonly number[] } {
    if (this.behind.size > behindReportedMax) return { revision: 0, behind: [] };
    return { revision: this.#all.next - 1, behind: [...this.behind].map(({ id }) => id) };
  }

  stop(): void {
    for (const watch of this.#watches.values()) this.#all.end(watch);
    this.#watches.clear();
  }
}
