/**
 * Keeps what the operator has typed and not saved, while they look at other keys and views.
 *
 * Invariants: a draft ends only when it is saved or discarded, or with the sign-out. A draft that
 * is out of sight is named at the top of the page.
 */

import type { VNode } from 'preact';
import { useLayoutEffect } from 'preact/hooks';
import { Shown, useShown } from './server.ts';

interface Draft {
  /** What is being edited, such as the name of a key. */
  readonly name: string;
  readonly value: unknown;
}

/** The drafts, by the URL fragment at which each is edited. */
const drafts = new Shown<ReadonlyMap<string, Draft>>(new Map());

/** The URL fragment of the draft whose editor is shown. */
const inSight = new Shown('');

/** A hook that returns the draft that is edited at a URL fragment, and a function that replaces it.
 * Null stands for no draft. A save may end after the operator has typed more, so it passes a
 * function, which gets the draft of that moment and returns what is still unsaved. */
export function useDraft<T>(place: string, name: string) {
  useLayoutEffect(() => {
    inSight.set(place);
    return () => void (inSight.value === place && inSight.set(''));
  }, [place]);
  const keep = (next: T | null | ((newest: T) => T | null)): void => {
    const all = new Map(drafts.value);
    const newest = all.get(place)?.value as T | undefined;
    const value = next instanceof Function ? ((newest && next(newest)) ?? null) : next;
    if (value === null) all.delete(place);
    else all.set(place, { name, value });
    drafts.set(all);
  };
  return [(useShown(drafts).get(place)?.value ?? null) as T | null, keep] as const;
}

/** Discards all drafts. */
export function dropDrafts(): void {
  drafts.set(new Map());
}

/** Whether any draft exists. */
export function hasDrafts(): boolean {
  return drafts.value.size > 0;
}

/** Asks whether unsaved input may be lost. */
export function mayDiscard(): boolean {
  return confirm('Discard what you have typed?');
}

/** A hook that has the browser ask before it closes or reloads the page. */
export function useLeaveWarning(isWanted: boolean): void {
  useLayoutEffect(() => {
    const warn = (event: Event): void => event.preventDefault();
    if (isWanted) addEventListener('beforeunload', warn);
    return () => removeEventListener('beforeunload', warn);
  }, [isWanted]);
}

/** Links to the drafts that are out of sight. */
export function OtherDrafts(): VNode | null {
  const [all, place] = [useShown(drafts), useShown(inSight)];
  useLeaveWarning(all.size > 0);
  const others = [...all].filter(([one]) => one !== place);
  if (others.length === 0) return null;
  return (
    <p class="note warn with-links">
      Not saved yet:
      {others.map(([href, { name }]) => (
        <a key={href} href={href}>
          {name}
        </a>
      ))}
    </p>
  );
}
