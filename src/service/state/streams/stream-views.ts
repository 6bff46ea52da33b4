/**
 * The views of a stream: consecutive ranges of its sequences without gaps. Only the newest view may
 * be open. A sealed view never changes or reopens. Views without any kept record are deleted,
 * except the newest; their numbers are not reused.
 */

import { StateRowError } from '../../../core/machine/row-chunks.ts';
import type { StreamView } from '../../model/data.ts';
import { streamViewsReported } from '../../model/limits.ts';
import { type RowOf, streamPartMax } from '../snapshots/state-rows.ts';

/** The most views (ranges of records) that a stream keeps. Opening another view is rejected until
 * the oldest views are trimmed. */
export const streamViewsMax = 10_000;

/** The view (range of records) with which every stream begins. All streams share this object,
 * because most streams never have another view. */
const firstView: StreamView = { view: 1, firstSeq: 1, endSeq: null };

/** The views of one stream: consecutive, numbered ranges of its records. */
export class StreamViews {
  /** The stream's views by ascending number, without gaps. All but the last are sealed. Never
   * empty. */
  #views: StreamView[] = [firstView];

  /** Whether the newest view is sealed, so that the stream accepts no records. */
  get isSealed(): boolean {
    return this.#last().endSeq !== null;
  }

  /** The number that identifies the stream's newest view (range of records). */
  get newest(): number {
    return this.#last().view;
  }

  /** How many views (ranges of records) the stream still keeps. */
  get count(): number {
    return this.#views.length;
  }

  /** The newest views, at most `streamViewsReported`, the oldest first. */
  reported(): readonly StreamView[] {
    return this.#views.slice(-streamViewsReported);
  }

  /** The first sequence number after a view; null: the view is open, deleted, or does not exist
   * yet. */
  endOf(view: number): number | null {
    const first = this.#views[0] as StreamView;
    return this.#views[view - first.view]?.endSeq ?? null;
  }

  /** Seals the newest view before `nextSeq`. No effect if it is sealed already. */
  seal(nextSeq: number): void {
    if (this.isSealed) return;
    // The view is replaced, not modified, because stored replies and snapshots may share the old
    // object.
    this.#views[this.#views.length - 1] = { ...this.#last(), endSeq: nextSeq };
  }

  /** Opens the next view at `nextSeq`. The newest one must be sealed. */
  open(nextSeq: number): void {
    this.#views.push({ view: this.newest + 1, firstSeq: nextSeq, endSeq: null });
  }

  /** Deletes views whose records are all below `firstSeq`, the first kept record. */
  trim(firstSeq: number): void {
    let gone = 0;
    while (gone + 1 < this.#views.length && isGone(this.#views[gone] as StreamView, firstSeq))
      gone++;
    if (gone > 0) this.#views = this.#views.slice(gone);
  }

  /** Returns a copy that can be changed independently. */
  copy(): StreamViews {
    const copy = new StreamViews();
    copy.#views = this.#views.slice();
    return copy;
  }

  /** Yields all views as snapshot rows. Do not continue to iterate after a change. */
  *rows(): Generator<RowOf<'views'>> {
    for (let at = 0; at < this.#views.length; at += streamPartMax) {
      yield { kind: 'views', views: this.#views.slice(at, at + streamPartMax) };
    }
  }

  /** Restores a snapshot row with views. The first row replaces the view that every stream begins
   * with.
   * @throws StateRowError when the row's views do not follow the earlier views. */
  restoreViews(row: RowOf<'views'>, isFirst: boolean): void {
    const views = isFirst ? [] : this.#views;
    for (const view of row.views) {
      const last = views.at(-1);
      const follows =
        last === undefined || (view.view === last.view + 1 && view.firstSeq === last.endSeq);
      if (!follows || (view.endSeq !== null && view.endSeq < view.firstSeq)) {
        throw new StateRowError('views that do not follow each other');
      }
      views.push(view);
    }
    if (row.views.length === 0) throw new StateRowError('a row without views');
    if (views.length > streamViewsMax) throw new StateRowError('more views than are remembered');
    this.#views = views;
  }

  /** Checks the restored views. @throws StateRowError when they do not end where the stream
   * ends. */
  restored(nextSeq: number): void {
    const { firstSeq, endSeq } = this.#last();
    if (firstSeq > nextSeq || (endSeq !== null && endSeq !== nextSeq)) {
      throw new StateRowError('views that do not end where their stream does');
    }
  }

  #last(): StreamView {
    return this.#views[this.#views.length - 1] as StreamView;
  }
}

/** Whether a sealed view can be deleted because its records are trimmed. An empty view can be
 * deleted once the stream has trimmed a record after that view. */
function isGone(view: StreamView, firstSeq: number): boolean {
  if (view.endSeq === null) return false;
  return view.endSeq < firstSeq || (view.endSeq === firstSeq && view.firstSeq < view.endSeq);
}
