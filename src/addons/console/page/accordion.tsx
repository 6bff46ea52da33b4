/**
 * A live list in which one row can be open, to show its details.
 *
 * Invariant: while a row is open, the list stands still. New rows would otherwise move it, and at
 * last push it off the page.
 */

import type { VNode } from 'preact';
import { useState } from 'preact/hooks';
import { Button } from './parts.tsx';

/** The open row of an `Accordion`. */
export interface Opened<Data> {
  /** What the list shows: the live data, or what it was when a row was opened. */
  readonly data: Data;
  /** The id of the open row; null: none. */
  readonly id: number | null;
  open(id: number | null): void;
}

/** A hook that keeps the open row of a list. A change of `place` closes the row. */
export function useOpened<Data>(live: Data, place = ''): Opened<Data> {
  const [last, hold] = useState<{ id: number; data: Data; place: string } | null>(null);
  if (last !== null && last.place !== place) hold(null);
  const held = last?.place === place ? last : null;
  const data = held === null ? live : held.data;
  return { data, id: held?.id ?? null, open: (id) => hold(id === null ? id : { id, data, place }) };
}

/** Shows the rows. @param props.isBehind whether the live data has rows that are not shown */
export function Accordion<Row>(props: {
  readonly opened: Opened<unknown>;
  readonly isBehind: boolean;
  readonly rows: readonly Row[];
  readonly idOf: (row: Row) => number;
  readonly summary: (row: Row) => VNode;
  readonly children: (row: Row, at: number) => VNode;
}): VNode {
  const { opened } = props;
  const item = (row: Row, at: number): VNode => {
    const id = props.idOf(row);
    const isOpen = opened.id === id;
    const toggle = (): void => opened.open(isOpen ? null : id);
    return (
      <li key={id}>
        <Button class="directory" aria-expanded={isOpen} onClick={toggle}>
          {props.summary(row)}
        </Button>
        {isOpen && props.children(row, at)}
        {isOpen && props.isBehind && <small>Newer ones appear when you close this.</small>}
      </li>
    );
  };
  return <ol class="history">{props.rows.map(item)}</ol>;
}
