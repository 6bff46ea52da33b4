/**
 * Reports the history of keys to a group of watches, revision by revision. For each revision the
 * group first finds the watches that the revision concerns, then sends them the changes one after
 * the other. Both steps can pause at any point, so neither a revision of a million changes nor a
 * key with 100,000 watches blocks the event loop. A watch that cannot receive now leaves the group
 * at its position.
 *
 * Invariant: every watch in the index has received all its changes before `next`. Each change is
 * sent once, in order.
 */

import { assert } from '../../../core/base/assert.ts';
import type { ErrorInfo } from '../../../core/base/errors.ts';
import type { Lane } from '../../../core/base/scheduler.ts';
import { type ByteText, byteText } from '../../../core/base/text/byte-text.ts';
import {
  type WatchRequest,
  type WatchRow,
  watchedBytes,
} from '../../proto/client/client-messages.ts';
import { type KeyChange, originOf } from '../../state/keys/key-history.ts';
import type { KeyReader } from '../../state/keys/key-reader.ts';
import type { KeySpan } from '../../state/keys/key-span.ts';
import type { KeyStoreView } from '../../state/keys/key-values.ts';
import type { KeyVersion } from '../../state/keys/key-version.ts';
import type { WatchListener } from '../api.ts';
import { behindAllKeys, type Watcher, WatchIndex } from './watch-index.ts';

/** Larger revisions are sent in parts of this size, bytes. A single larger change makes a larger
 * part: a change is never separated from its previous value, so no listener has to keep half of the
 * pair. */
const partBytesMax = 1024 * 1024;

/** How many changes are checked for one watch before the next watch is served. */
const changesAtOnce = 1024;

/** Units of work between two readings of the clock: about 100 microseconds. One unit is about one
 * message. */
const workBetweenClockChecks = 32;

/** Sending this many bytes counts as one unit of work in a time slice, as much as one message. */
const bytesPerWork = 16 * 1024;

/**
 * Comparing this number of watches with a large range deletion counts as one unit of work in a time
 * slice.
 */
const watchesPerWork = 16;

/** The work of a lane in one turn of the event loop. It reads the clock only now and then. */
export class TimeSlice {
  readonly #lane: Lane;
  #work = 0;

  constructor(lane: Lane) {
    this.#lane = lane;
    lane.begin();
  }

  /** Adds finished work. @returns true when the time has expired. */
  did(work: number): boolean {
    this.#work += work;
    if (this.#work < workBetweenClockChecks) return false;
    this.#work = 0;
    return this.#lane.mustPause();
  }
}

/** The changes of one revision. */
interface Revision {
  readonly reader: KeyReader;
  /** The position of the revision's first change in the key history. */
  readonly first: number;
}

/** The first and the last change of a revision that concern a watch, as offsets in the revision. */
interface Interval {
  first: number;
  last: number;
}

/** What is left of a revision for a watch that paused in it. With this record the group need not
 * search the revision again at each pause, which would take minutes for a million changes. */
interface Rest {
  /** The offset in the revision of the last change that concerns the watch. */
  readonly last: number;
  /** The number of changes in the revision. */
  readonly count: number;
}

export class WatcherGroup {
  readonly index = new WatchIndex<KeyWatch>();
  #next: number;
  /** For the present revision: how many changes were checked, and the watches to notify. */
  #checkedCount: number;
  readonly #concerned = new Map<KeyWatch, Interval>();
  /** The last single change sent. Other watches of the same change get the same `rows` array, by
   * which the sender can reuse its message. */
  #single: {
    readonly position: number;
    readonly previous: boolean;
    readonly rows: readonly WatchRow[];
    readonly bytes: number;
    /** The client of the last watch that was sent this change. */
    owner: KeyWatch['owner'];
  } | null = null;

  /** @param checkedCount how many changes of revision `next` are already done for all watches. */
  constructor(next: number, checkedCount = 0) {
    this.#next = next;
    this.#checkedCount = checkedCount;
  }

  /** The first revision that is not completely reported. */
  get next(): number {
    return this.#next;
  }

  /** Adds a watch that has received everything before `next`, and nothing of that revision. */
  add(watch: KeyWatch): void {
    watch.state = this;
    this.index.add(watch);
    const { next, skipped, rest } = watch;
    if (rest === null || next !== this.#next) return;
    this.#concerned.set(watch, { first: skipped, last: rest.last });
  }

  /** Removes a watch from this group. The watch gets no more changes until it is added to another
   * group. */
  remove(watch: KeyWatch): void {
    watch.state = 'queued';
    this.index.remove(watch);
    this.#concerned.delete(watch);
  }

  /** Skips all revisions before `revision`. The caller knows that none of them concerns a watch of
   * the group. */
  skipTo(revision: number): void {
    if (revision <= this.#next) return;
    this.#next = revision;
    this.#checkedCount = 0;
  }

  /** Removes and returns all watches of the group. Each watch keeps its position in the history. */
  disband(): readonly KeyWatch[] {
    const all = this.index.all();
    for (const watch of all) {
      const interval = this.#concerned.get(watch);
      if (interval !== undefined) watch.reached(this.#next, interval.first);
      else if (watch.next < this.#next) watch.reached(this.#next, 0);
      this.remove(watch);
    }
    return all;
  }

  /** Sends the group's watches the changes from `next` on.
   * @returns true at the end of the history, false if the time slice ended first */
  advance(keys: KeyStoreView, timeSlice: TimeSlice): boolean {
    const { history, reader } = keys;
    let first = this.index.size > 0 ? history.positionOf(this.#next) : history.end;
    while (first < history.end && this.index.size > 0) {
      this.skipTo(originOf(history.entryAt(first)).modRevision);
      const end = this.#findWatches(keys, first, timeSlice);
      if (end === null || !this.#report({ reader, first }, timeSlice)) return false;
      this.#single = null;
      this.skipTo(this.#next + 1);
      first = end;
    }
    this.skipTo(keys.revision + 1);
    return true;
  }

  /** Finds the watches that the revision `next` concerns.
   * @returns the position in the history after that revision; null if the time slice ended first */
  #findWatches(
    { history, reader }: KeyStoreView,
    first: number,
    timeSlice: TimeSlice,
  ): number | null {
    for (;;) {
      const offset = this.#checkedCount;
      const position = first + offset;
      const entry = position < history.end ? history.entryAt(position) : null;
      if (entry === null || originOf(entry).modRevision > this.#next) return position;
      // A large range deletion that overlaps no watch is skipped as a whole, because reading all
      // its keys would take long.
      if (!('now' in entry) && entry.position === position && !this.#watches(entry.span)) {
        this.#checkedCount += entry.count;
        if (timeSlice.did(this.index.size / watchesPerWork)) return null;
        continue;
      }
      const { now } = 'now' in entry ? entry : reader.changeAt(position);
      this.index.find(now.key, (watch) => {
        if (!watch.wants(now, offset)) return;
        const interval = this.#concerned.get(watch);
        if (interval === undefined) this.#concerned.set(watch, { first: offset, last: offset });
        else interval.last = offset;
      });
      this.#checkedCount += 1;
      if (timeSlice.did(1)) return null;
    }
  }

  /** Whether any watch of the group covers a key in the given range. */
  #watches({ from, end }: KeySpan): boolean {
    return this.index.all().some((watch) => {
      return watch.hasKey(from) || (watch.from >= from && (end === null || watch.from < end));
    });
  }

  /** Notifies the watches of the revision. @returns false when the time slice has ended. */
  #report(revision: Revision, timeSlice: TimeSlice): boolean {
    for (const [watch, interval] of this.#concerned) {
      // The watch can be removed here: if more changes are left for it, `#reportOne` adds it again,
      // behind the other watches.
      this.#concerned.delete(watch);
      const bytes = this.#reportOne(watch, revision, interval);
      if (timeSlice.did(1 + bytes / bytesPerWork + (interval.last - interval.first) / 16))
        return false;
    }
    return true;
  }

  /** Sends a watch one message, or pauses the watch if its client cannot receive now.
   * @returns the size of the message, bytes */
  #reportOne(watch: KeyWatch, { reader, first }: Revision, interval: Interval): number {
    if (!watch.mayBeReported) {
      this.remove(watch);
      watch.reached(this.#next, interval.first);
      watch.rest = { last: interval.last, count: this.#checkedCount };
      watch.state = 'waiting';
      watch.owner.paused(watch);
      return 0;
    }
    if (interval.first === interval.last)
      return this.#reportSingle(watch, reader, first + interval.first);
    const rows: WatchRow[] = [];
    let bytes = 0;
    let at = interval.first;
    const last = Math.min(interval.last, at + changesAtOnce - 1);
    for (; at <= last; at++) {
      const change = reader.changeAt(first + at);
      if (!watch.hasKey(change.now.key) || !watch.wants(change.now, at)) continue;
      const more = rowsOf(reader, change, watch.previous);
      const moreBytes = more.reduce((sum, row) => sum + watchedBytes(row), 0);
      if (rows.length > 0 && bytes + moreBytes > partBytesMax) break;
      rows.push(...more);
      bytes += moreBytes;
    }
    const isThrough = at > interval.last;
    if (isThrough) watch.reached(this.#next + 1, 0);
    else this.#concerned.set(watch, { first: at, last: interval.last });
    this.#send(watch, rows, !isThrough);
    return bytes;
  }

  /** Sends a watch the only change of the revision that concerns it. @returns the bytes to count as
   * work. */
  #reportSingle(watch: KeyWatch, reader: KeyReader, position: number): number {
    const { previous, owner } = watch;
    let single = this.#single;
    const isSame = single?.position === position && single.previous === previous;
    if (single === null || !isSame) {
      const rows = rowsOf(reader, reader.changeAt(position), previous);
      const bytes = rows.reduce((sum, row) => sum + watchedBytes(row), 0);
      single = { position, previous, rows, bytes, owner };
      this.#single = single;
    }
    const { rows, bytes } = single;
    watch.reached(this.#next + 1, 0);
    this.#send(watch, rows, false);
    // Watches of one client share the encoded message, so its bytes count as work only once for
    // each client.
    const isShared = isSame && single.owner === owner;
    single.owner = owner;
    return isShared ? 0 : bytes;
  }

  #send({ id, owner }: KeyWatch, rows: readonly WatchRow[], more: boolean): void {
    if (rows.length > 0) owner.listener.reported(id, { revision: this.#next, rows, more });
  }
}

/** The rows to send for a change: the change itself, and the key's previous value if that is
 * requested and known. */
function rowsOf(reader: KeyReader, change: KeyChange, withPrevious: boolean): readonly WatchRow[] {
  const { now } = change;
  const row: WatchRow = { kind: now.version > 0 ? 'put' : 'delete', pair: reader.keyValueOf(now) };
  // If a transaction has put the key and deleted it, the value before the transaction counts.
  const previous = withPrevious && reader.beforeRevision(change);
  return previous ? [row, { kind: 'previous', pair: reader.keyValueOf(previous) }] : [row];
}

/** The client of a watch. */
export interface WatchOwner {
  readonly listener: WatchListener;
  /** The client's watches that are not up to date: they are catching up, or wait until the client
   * can receive. */
  readonly behind: Set<KeyWatch>;
  /** Called when a watch has left its group, because the client cannot receive now. */
  paused(watch: KeyWatch): void;
  /** Ends a watch that is in no group, because the history lacks its changes. */
  lost(watch: KeyWatch, why: ErrorInfo): void;
}

/**
 * One watch on the server: its keys and its position. There may be 100,000 of them, so
 * it has few fields and no closures or lists of its own.
 */
export class KeyWatch implements Watcher {
  readonly id: number;
  readonly owner: WatchOwner;
  readonly from: ByteText;
  readonly end: ByteText | null;
  readonly only: 'put' | 'delete' | null;
  readonly previous: boolean;
  /** The watch has received everything before this revision. While the watch is in a group, it may
   * have received more, up to `WatcherGroup.next`. */
  next: number;
  /** How many changes of revision `next` were already sent to the watch or skipped. */
  skipped = 0;
  rest: Rest | null = null;
  /** The group that sends changes to the watch. `queued`: the watch needs a group; `waiting`: its
   * client is not ready; `over`: it has ended. */
  state: WatcherGroup | 'queued' | 'waiting' | 'over' = 'waiting';

  constructor(id: number, owner: WatchOwner, request: WatchRequest) {
    this.id = id;
    this.owner = owner;
    this.from = byteText(request.key);
    this.end = request.end && (request.end.length === 0 ? behindAllKeys : byteText(request.end));
    this.only = request.only;
    this.previous = request.previous;
    this.next = request.revision;
  }

  /** Whether the watch's client can receive events now. */
  get mayBeReported(): boolean {
    return this.owner.listener.mayReport(this.id);
  }

  /** Whether the watch still needs this change, which is the `offset`th change of its revision. */
  wants({ modRevision, version }: KeyVersion, offset: number): boolean {
    if (modRevision < this.next) return false;
    if (modRevision === this.next && offset < this.skipped) return false;
    return this.only === null || (this.only === 'put') === version > 0;
  }

  /** Whether the watch covers this key. */
  hasKey(key: ByteText): boolean {
    return this.end === null ? key === this.from : key >= this.from && key < this.end;
  }

  /** Records that the watch has received everything before change number `offset` of `revision`. */
  reached(revision: number, offset: number): void {
    assert(revision >= this.next, 'a watch never goes back');
    this.next = revision;
    this.skipped = offset;
    this.rest = null;
  }
}
