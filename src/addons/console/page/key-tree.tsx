/**
 * The tree of keys, which loads a directory when it is opened, and the results of a search.
 *
 * Invariant: a tick ends only if the operator hides it, or its key is deleted or no longer matches
 * the search. Rows that other clients' writes move between the pages of a directory keep theirs.
 */

import type { VNode } from 'preact';
import { useEffect, useLayoutEffect, useRef, useState } from 'preact/hooks';
import { textBytes } from '../../../core/base/text/byte-text.ts';
import { finderOf } from '../../../core/base/text/excerpts.ts';
import { sizeText } from '../../../core/base/text/units.ts';
import { Answer, Button, Empty, Problem } from './parts.tsx';
import { hrefWith } from './route.ts';
import { type Failure, type ResponseOf, useLive } from './server.ts';
import { exists, type Space, search } from './stored.ts';
import { counted, flat, moment, nounOf, number, shown, shownName } from './text.ts';

type Entry = ResponseOf<'listDirectory'>['entries'][number];
type Hit = ResponseOf<'search'>['hits'][number];

/** A search ends at this number of results. */
const hitsMax = 1000;

/** A search is repeated when the data has changed, but only after a pause: this many times as long
 * as the search took, and at least `pauseMillisMin`. */
const pauseFactor = 10;
const pauseMillisMin = 1000;

/** The keys and prefixes that the user has ticked. The map's key is `${isPrefix} ${name}`. */
export type Selection = ReadonlyMap<string, Ticked>;

interface Ticked {
  readonly name: string;
  readonly isPrefix: boolean;
}

interface ListProps {
  readonly space: Space;
  /** The key that is open in the panel beside the list; empty: none. */
  readonly current: string;
  readonly search: string;
  /** A number that changes when the search must start again, because its results were changed. */
  readonly round: number;
  readonly selection: Selection;
  readonly select: (change: (selection: Selection) => Selection) => void;
}

/** The tree of keys, or the results of the search if there is a search text. */
export function KeyList(props: ListProps): VNode {
  return (
    <nav class="card tree" aria-label="Keys" onKeyDown={moveByArrows}>
      {props.search === '' ? (
        <ul>
          <Rows list={props} prefix={props.space === 'keys' ? '' : '/'} from="" />
        </ul>
      ) : (
        <Results key={`${props.search} ${props.round}`} {...props} />
      )}
    </nav>
  );
}

/** Handles the keyboard in the tree: up and down go from row to row, right and left open and close
 * a directory, and space selects. */
function moveByArrows(event: KeyboardEvent): void {
  const line = (event.target as Element).closest('.line');
  const lines = [...(event.currentTarget as Element).querySelectorAll('.line')];
  const at = lines.indexOf(line as Element);
  const toggle = line?.querySelector<HTMLElement>('[aria-expanded]');
  const isOpen = toggle?.getAttribute('aria-expanded') === 'true';
  const focus = (to?: Element | null): void => to?.querySelector<HTMLElement>('.name')?.focus();
  if (event.key === 'ArrowDown') focus(lines[at + 1]);
  else if (event.key === 'ArrowUp') focus(lines[at - 1]);
  else if (event.key === (isOpen ? 'ArrowLeft' : 'ArrowRight')) toggle?.click();
  else if (event.key === 'ArrowLeft') focus(line?.closest('ul')?.closest('li'));
  else if (event.key === ' ') line?.querySelector('input')?.click();
  else return;
  event.preventDefault();
}

/** One page of a directory's entries, followed by the next page if the user asks for more. If the
 * chosen key lies further on, the list goes on from there. */
function Rows({ list, prefix, from }: { list: ListProps; prefix: string; from: string }) {
  const request = { prefix: textBytes(prefix), from: textBytes(from) };
  const directory = useLive('listDirectory', { ...request, znodes: list.space === 'znodes' });
  const [wantsMore, setMore] = useState(false);
  // A write to an earlier page changes `from`. The rows stay until the new answer is here.
  const answer = useRef(directory.value);
  answer.current = directory.error ? undefined : (directory.value ?? answer.current);
  const { entries: rows = [], next = null } = answer.current ?? {};
  const [, name = '', slash = ''] = /^([^/]*)(\/?)/.exec(list.current.slice(prefix.length)) ?? [];
  const wanted = prefix + name + (list.space === 'keys' ? slash : '');
  const last = rows.at(-1)?.key ?? rows.at(-1)?.prefix ?? '';
  const isFurther = next !== null && list.current.startsWith(prefix) && wanted > last;
  // The later part stays in place while the user chooses keys in it.
  const later = useRef<string | null>(null);
  if (isFurther && (later.current === null || wanted < later.current)) later.current = wanted;
  const skipsTo =
    next !== null && !wantsMore && (later.current ?? '') > last ? later.current : null;
  if (rows.length === 0 && from !== '' && directory.value) return null;
  if (rows.length === 0) {
    return (
      <li>
        <Answer to={directory}>{() => <Empty>There are no keys.</Empty>}</Answer>
      </li>
    );
  }
  return (
    <>
      {rows.map((row) => (
        <Row
          key={`${row.key} ${row.prefix}`}
          list={list}
          row={row}
          parent={prefix}
          isOnly={rows.length === 1}
        />
      ))}
      {directory.lag && <li class="muted">{directory.lag}</li>}
      {next !== null && wantsMore && <Rows list={list} prefix={prefix} from={next} />}
      {next !== null && !wantsMore && (
        <li class="line">
          <Button class="name more" onClick={() => setMore(true)}>
            Show more
          </Button>
        </li>
      )}
      {skipsTo !== null && <Rows key={skipsTo} list={list} prefix={prefix} from={skipsTo} />}
    </>
  );
}

function Row(props: { list: ListProps; row: Entry; parent: string; isOnly: boolean }): VNode {
  const { list, row, parent, isOnly } = props;
  const { key, prefix } = row;
  const leadsThere = prefix !== null && list.current.startsWith(prefix);
  const isInside = (one: Ticked): boolean =>
    prefix !== null && one.name.startsWith(prefix) && !(one.isPrefix && one.name === prefix);
  const [isOpen, setOpen] = useState(
    () => leadsThere || (isOnly && parent === '') || [...list.selection.values()].some(isInside),
  );
  useEffect(() => {
    if (leadsThere) setOpen(true);
  }, [list.current]);
  const line = useRef<HTMLDivElement>(null);
  useEffect(() => {
    if (key === list.current) line.current?.scrollIntoView({ block: 'nearest' });
  }, [key === list.current]);
  const name = shownName((key ?? prefix ?? '').slice(parent.length)) || '(no name)';
  const withAllBelow = list.space === 'znodes' ? `${key}/` : prefix;
  const onClick = (): void => {
    if (isOpen) untick(list, isInside);
    setOpen(!isOpen);
  };
  const toggle = { 'aria-expanded': isOpen, onClick };
  return (
    <li>
      <div ref={line} class={`line ${key === list.current ? 'current' : ''}`}>
        <Check list={list} name={withAllBelow ?? key ?? ''} isPrefix={withAllBelow !== null} />
        {key === null && (
          <Button class="name directory" {...toggle}>
            {name}
          </Button>
        )}
        {key !== null && prefix !== null && (
          <Button class="directory" aria-label={`Children of ${name}`} {...toggle} />
        )}
        {key !== null && (
          <a class="name" href={hrefWith({ key })} aria-current={key === list.current}>
            {name}
          </a>
        )}
        <small>{prefix === null ? sizeText(row.valueBytes) : number(row.count)}</small>
      </div>
      {isOpen && prefix !== null && (
        <ul>
          <Rows list={list} prefix={prefix} from="" />
        </ul>
      )}
    </li>
  );
}

function untick(list: ListProps, isMeant: (one: Ticked) => boolean): void {
  list.select((selection) => new Map([...selection].filter(([, one]) => !isMeant(one))));
}

function Check({ list, name, isPrefix }: { list: ListProps; name: string; isPrefix: boolean }) {
  const id = `${isPrefix} ${name}`;
  const isBelow = [...list.selection].some(([other, one]) => {
    return one.isPrefix && other !== id && name.startsWith(one.name);
  });
  const set = (isTicked: boolean): void => {
    if (isTicked) list.select((selection) => new Map(selection).set(id, { name, isPrefix }));
    else untick(list, (one) => one.name === name && one.isPrefix === isPrefix);
  };
  const isInTree = useRef(false);
  isInTree.current = list.search === '' && list.selection.has(id);
  // A ticked row that leaves the tree may only have moved to another page, so the server is asked.
  const left = async (): Promise<void> => {
    if (isInTree.current && !(await exists(list.space, name, isPrefix).catch(Boolean))) set(false);
  };
  useLayoutEffect(() => () => void left(), [id]);
  return (
    <input
      type="checkbox"
      tabIndex={-1}
      aria-label={`Select ${shown(name)}`}
      checked={isBelow || list.selection.has(id)}
      disabled={isBelow}
      onChange={(event) => set(event.currentTarget.checked)}
    />
  );
}

/** Searches keys or znodes for a text, page by page, and returns the hits found so far. When the
 * data changes, it searches again, and shows the former hits until it has all the new ones. */
function useSearch(space: Space, text: string) {
  const [found, setFound] = useState({
    hits: [] as Hit[],
    scanned: 0,
    state: 'Searching…',
    isWhole: false,
  });
  const [error, setError] = useState<Failure | null>(null);
  const cluster = useLive('getOverview').value;
  const stamp = useRef('');
  stamp.current = `${cluster?.status.commitIndex} ${cluster?.[space]}`;
  useEffect(() => {
    const stop = new AbortController();
    let searched: string | null = null;
    const run = async (isFirst: boolean): Promise<void> => {
      let [hits, scanned] = [[] as Hit[], 0];
      for await (const part of search(space, { text: textBytes(text) }, stop.signal)) {
        [hits, scanned] = [hits.concat(part.hits), scanned + part.scanned];
        const isLast = part.next === null || hits.length >= hitsMax;
        const more = part.next === null ? '' : ' Type more to narrow the search.';
        const state = isLast ? `As of ${moment(Date.now())}.${more}` : 'Searching…';
        if (isFirst || isLast) setFound({ hits, scanned, state, isWhole: part.next === null });
        if (isLast) return setError(null);
      }
    };
    const runIfChanged = async (): Promise<void> => {
      const [begunAt, before] = [performance.now(), searched];
      searched = stamp.current;
      if (searched !== before) {
        await run(before === null).catch((failure) => {
          searched = '';
          setError(failure);
        });
      }
      const millis = Math.max(pauseMillisMin, (performance.now() - begunAt) * pauseFactor);
      if (!stop.signal.aborted) timer = setTimeout(runIfChanged, millis);
    };
    // The search starts after a short delay, so that typing another letter cancels it first.
    let timer = setTimeout(runIfChanged, 150);
    return () => {
      clearTimeout(timer);
      stop.abort();
    };
  }, []);
  return { ...found, error };
}

function Results(list: ListProps): VNode {
  const { hits, scanned, state, isWhole, error } = useSearch(list.space, list.search);
  useLayoutEffect(() => {
    // New hits may have pushed a ticked key beyond the end of results that are cut off.
    const [keys, last] = [new Set(hits.map(({ key }) => key)), hits.at(-1)?.key ?? ''];
    untick(list, ({ name }) => !keys.has(name) && (isWhole || name < last));
  }, [hits]);
  if (error !== null) return <Problem error={error} />;
  const all = hits.map(({ key }) => [`false ${key}`, { name: key, isPrefix: false }] as const);
  return (
    <>
      <div class="card-head">
        <output class="muted">
          {counted(hits.length, 'result')} in {counted(scanned, nounOf(list.space))}. {state}
        </output>
        {hits.length > 0 && (
          <Button onClick={() => list.select(() => new Map(all))}>Select all</Button>
        )}
      </div>
      <ul>
        {hits.map(({ key, excerpt }) => (
          <li key={key} class={`line ${key === list.current ? 'current' : ''}`}>
            <Check list={list} name={key} isPrefix={false} />
            <a class="name hit" href={hrefWith({ key })} aria-current={key === list.current}>
              <Marked bytes={key} wanted={list.search} />
              {excerpt !== null && (
                <small>
                  <Marked bytes={excerpt} wanted={list.search} />
                </small>
              )}
            </a>
          </li>
        ))}
      </ul>
    </>
  );
}

function Marked({ bytes, wanted }: { readonly bytes: string; readonly wanted: string }): VNode {
  const at = finderOf(wanted)(bytes);
  if (at === -1) return <>{flat(bytes)}</>;
  return (
    <>
      {flat(bytes.slice(0, at))}
      <mark>{flat(bytes.slice(at, at + wanted.length))}</mark>
      {flat(bytes.slice(at + wanted.length))}
    </>
  );
}
