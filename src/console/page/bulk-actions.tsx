/**
 * Exports, imports, copies and deletes many keys or znodes. Files have the form of
 * `etcdctl get -w json`.
 *
 * Invariant: only the keys that the dialog has counted are changed. A deletion stops at a key that
 * was written since then.
 */

import type { VNode } from 'preact';
import { useEffect, useRef, useState } from 'preact/hooks';
import type { Change, Pair, Part, Space } from '../backend/messages.js';
import type { Selection } from './key-tree.js';
import { Answer, Confirm, download, Field, useMayWrite } from './parts.js';
import { act, ask, type Live } from './server.js';
import { bytesOf, counted, nounOf, number, shown, size, textOf } from './text.js';

/** What a browser can hold without trouble. */
const keysMax = 200_000;
const bytesMax = 128 * 1024 * 1024;

/** Limits of one transaction, and of one query for single keys. */
const changesMax = 128;
const batchBytesMax = 1024 * 1024;
const askedKeysMax = 16;

type Job = 'Export' | 'Copy' | 'Delete' | 'Import';

/** The buttons for a selection, and their dialogs. */
export function BulkActions(props: { space: Space; selection: Selection; clear: () => void }) {
  const { space, selection, clear } = props;
  const mayWrite = useMayWrite();
  const [task, setTask] = useState<{ job: Job; load: Load } | null>(null);
  const picker = useRef<HTMLInputElement>(null);
  const jobs: readonly Job[] = mayWrite ? ['Export', 'Copy', 'Delete'] : ['Export'];
  const picked = ({ currentTarget: input }: { currentTarget: HTMLInputElement }): void => {
    const file = input.files?.[0];
    if (file) setTask({ job: 'Import', load: () => pairsInFile(file) });
    input.value = '';
  };
  return (
    <>
      {selection.size > 0 && (
        <div class="row">
          <span class="muted">{number(selection.size)} selected</span>
          {jobs.map((job) => (
            <button
              key={job}
              type="button"
              onClick={() => setTask({ job, load: (signal) => pairsOf(space, selection, signal) })}
            >
              {job}…
            </button>
          ))}
          <button type="button" onClick={clear}>
            Clear
          </button>
        </div>
      )}
      {mayWrite && selection.size === 0 && (
        <button type="button" onClick={() => picker.current?.click()}>
          Import…
        </button>
      )}
      <input ref={picker} type="file" accept=".json" hidden onChange={picked} />
      {task && <Task {...task} space={space} done={clear} close={() => setTask(null)} />}
    </>
  );
}

type Load = (signal: AbortSignal) => Promise<readonly Pair[]>;

interface TaskProps {
  readonly space: Space;
  readonly job: Job;
  readonly load: Load;
  readonly done: () => void;
  readonly close: () => void;
}

function Task({ space, job, load, done, close }: TaskProps): VNode {
  const [loaded, setLoaded] = useState<Live<readonly Pair[]>>({});
  const [target, setTarget] = useState<string | null>(null);
  const [replaces, setReplaces] = useState(false);
  useEffect(() => {
    const stop = new AbortController();
    load(stop.signal).then(
      (value) => setLoaded({ value }),
      (error) => setLoaded({ error }),
    );
    return () => stop.abort();
  }, []);
  // The znodes below /zookeeper describe their own cluster.
  const isReserved = (key: string) => space === 'znodes' && `${key}/`.startsWith('/zookeeper/');
  const pairs = (loaded.value ?? []).filter(({ key }) => job === 'Export' || !isReserved(key));
  const source = job === 'Copy' ? commonDirectory(pairs) : '';
  const prefix = target === null ? source : bytesOf(target);
  const renamed = (key: string): string => prefix + key.slice(source.length);
  const changeOf = ({ key, value, revision }: Pair): Change =>
    job === 'Delete'
      ? { key, value: null, expected: revision }
      : { key: renamed(key), value, expected: replaces ? null : 0 };
  const run = async (): Promise<string> => {
    if (job === 'Export') save(space, pairs);
    // A znode is created before its children, and deleted after them.
    else await writeAll(space, (job === 'Delete' ? pairs.toReversed() : pairs).map(changeOf));
    done();
    return `${counted(pairs.length, nounOf(space))} ${results[job]}`;
  };
  const isReady = pairs.length > 0 && (job !== 'Copy' || prefix !== source);
  const title = `${job} ${loaded.value ? counted(pairs.length, nounOf(space)) : space}`;
  return (
    <Confirm
      title={title}
      verb={job}
      isDangerous={job === 'Delete'}
      isReady={isReady}
      run={run}
      close={close}
    >
      <p>{effectOf(job, space)}</p>
      {job === 'Copy' && loaded.value && (
        <Field
          label={source ? `Replace ${shown(source)} by` : 'Put in front of each name'}
          value={target ?? textOf(source) ?? ''}
          change={setTarget}
        />
      )}
      <Answer to={loaded}>
        {() => (
          <pre>
            {pairs.slice(0, 8).map(({ key }) => `${shown(renamed(key))}\n`)}
            {pairs.length > 8 && `… and ${number(pairs.length - 8)} more`}
          </pre>
        )}
      </Answer>
      {(job === 'Copy' || job === 'Import') && (
        <label class="row">
          <input type="checkbox" checked={replaces} onChange={() => setReplaces(!replaces)} />
          Replace {space} that exist
        </label>
      )}
    </Confirm>
  );
}

const results = { Export: 'exported', Copy: 'copied', Delete: 'deleted', Import: 'imported' };

function effectOf(job: Job, space: Space): string {
  const inSteps = `It takes ${changesMax} ${space} at a time, so programs may see it half done.`;
  const without = `without their ${space === 'keys' ? 'leases' : 'ACLs and sessions'}`;
  const kind = space === 'keys' ? '' : 'New znodes are persistent, also those of locks. ';
  return {
    Export: `This saves the names and values of these ${space} in a JSON file, ${without}.`,
    Copy: `This writes the values under new names, ${without}. ${kind}${inSteps}`,
    Delete: `This deletes these ${space}, and stops if one has changed since now. ${inSteps}`,
    Import: `This writes the ${space} of the file. ${kind}${inSteps}`,
  }[job];
}

/** The longest prefix of all these sorted keys that ends in a slash. */
function commonDirectory(pairs: readonly Pair[]): string {
  const [first, last] = [pairs[0]?.key ?? '', pairs.at(-1)?.key ?? ''];
  let end = 0;
  while (end < first.length && first[end] === last[end]) end += 1;
  return first.slice(0, first.slice(0, end).lastIndexOf('/') + 1);
}

/** The keys of a selection with their values, sorted. */
async function pairsOf(
  space: Space,
  selection: Selection,
  signal: AbortSignal,
): Promise<readonly Pair[]> {
  const chosen = [...selection.values()];
  const single = chosen.filter(({ isPrefix }) => !isPrefix).map(({ name }) => name);
  const asked: { keys: string[]; prefix: string | null }[] = chosen
    .filter(({ isPrefix }) => isPrefix)
    .map(({ name }) => ({ keys: [], prefix: name }));
  while (single.length > 0) asked.push({ keys: single.splice(0, askedKeysMax), prefix: null });
  const pairs = new Map<string, Pair>();
  let bytes = 0;
  for (const query of asked) {
    for (let from: string | null = ''; from !== null; ) {
      const part: Part<Pair> = await ask('pairs', { ...query, space, from }, signal);
      from = part.next;
      for (const pair of part.rows) {
        pairs.set(pair.key, pair);
        bytes += pair.value.length;
      }
      if (pairs.size <= keysMax && bytes <= bytesMax) continue;
      throw new Error(
        `the console handles up to ${number(keysMax)} ${space} and ${size(bytesMax)} at once`,
      );
    }
  }
  return [...pairs.values()].sort((a, b) => (a.key < b.key ? -1 : 1));
}

function save(space: Space, pairs: readonly Pair[]): void {
  const kvs = pairs.map(({ key, value }) => ({ key: btoa(key), value: btoa(value) }));
  const url = URL.createObjectURL(new Blob([JSON.stringify({ kvs }, null, 1)]));
  download(url, `${space}.json`);
  setTimeout(() => URL.revokeObjectURL(url), 60_000);
}

async function pairsInFile(file: File): Promise<readonly Pair[]> {
  try {
    const { kvs }: { kvs: { key: string; value?: string }[] } = JSON.parse(await file.text());
    return kvs.map(({ key, value = '' }) => ({ key: atob(key), value: atob(value), revision: 0 }));
  } catch {
    throw new Error('this file is neither from an export nor from etcdctl get -w json');
  }
}

/** Rejects with an error that says how far it came. */
async function writeAll(space: Space, all: readonly Change[]): Promise<void> {
  for (let at = 0; at < all.length; ) {
    let bytes = 0;
    const changes = all.slice(at, at + changesMax).filter(({ key, value }, place) => {
      bytes += key.length + (value?.length ?? 0);
      return place === 0 || bytes <= batchBytesMax;
    });
    const progress = `${number(at)} of ${counted(all.length, nounOf(space))} are done`;
    await act('write', { space, changes }).catch(({ message }) => {
      throw new Error(`${message}. ${progress}`);
    });
    at += changes.length;
  }
}
