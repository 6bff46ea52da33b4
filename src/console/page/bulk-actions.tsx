/**
 * Exports, imports, copies and deletes many keys or znodes. Files are those of `quorate export`.
 * An import also reads the output of `etcdctl get -w json`.
 *
 * Invariant: only the keys that the dialog has counted are changed. A deletion stops at a key that
 * was written since then.
 */

import { useEffect, useRef, useState } from 'preact/hooks';
import { byteText, textBytes, utf8Text } from '../../base/text/byte-text.js';
import { type KeyFileError, readKeyFile } from '../../proto/client/key-file.js';
import { type Base64, formatKeyLine } from '../../proto/client/key-lines.js';
import type { Selection } from './key-tree.js';
import { Answer, Button, Confirm, dialog, download, Field, useMayWrite } from './parts.js';
import type { Live } from './server.js';
import { type Change, type Pair, read, type Space, search, write } from './stored.js';
import { counted, nounOf, number, shown, size, textOf } from './text.js';

/** The most keys that one bulk action loads, as `bytesMax` is the most bytes: what a browser can
 * hold without trouble. */
const keysMax = 200_000;
const bytesMax = 128 * 1024 * 1024;

const tooLargeFile =
  `the console imports up to ${number(keysMax)} keys and ${size(2 * bytesMax)} at once: ` +
  'use quorate import';

/** `changesMax` and `batchBytesMax` limit one transaction of a bulk write. `askedKeysMax` is how
 * many single keys are read in parallel. */
const changesMax = 128;
const batchBytesMax = 1024 * 1024;
const askedKeysMax = 16;

type Job = 'Export' | 'Copy' | 'Delete' | 'Import';

/** The buttons that export, copy or delete the selected keys, or import a file, with their
 * dialogs. */
export function BulkActions(props: { space: Space; selection: Selection; clear: () => void }) {
  const { space, selection, clear } = props;
  const mayWrite = useMayWrite();
  const open = (job: Job, load: Load = (signal) => pairsOf(space, selection, signal)): void =>
    dialog.set(<Task space={space} job={job} load={load} done={clear} />);
  const picker = useRef<HTMLInputElement>(null);
  const jobs: readonly Job[] = mayWrite ? ['Export', 'Copy', 'Delete'] : ['Export'];
  const picked = ({ currentTarget: input }: { currentTarget: HTMLInputElement }): void => {
    const file = input.files?.[0];
    if (file) open('Import', () => pairsInFile(file));
    input.value = '';
  };
  return (
    <>
      {selection.size > 0 && (
        <div class="row">
          <span class="muted">{number(selection.size)} selected</span>
          {jobs.map((job) => (
            <Button key={job} onClick={() => open(job)}>
              {job}…
            </Button>
          ))}
          <Button onClick={clear}>Clear</Button>
        </div>
      )}
      {mayWrite && selection.size === 0 && (
        <Button onClick={() => picker.current?.click()}>Import…</Button>
      )}
      <input ref={picker} type="file" accept=".jsonl,.json" hidden onChange={picked} />
    </>
  );
}

type Load = (signal: AbortSignal) => Promise<readonly Pair[]>;

function Task({ space, job, load, done }: { space: Space; job: Job; load: Load; done(): void }) {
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
  // The znodes below /zookeeper describe their own cluster, so they are exported but never changed.
  const isReserved = (key: string) => space === 'znodes' && `${key}/`.startsWith('/zookeeper/');
  const pairs = (loaded.value ?? []).filter(({ key }) => job === 'Export' || !isReserved(key));
  const source = job === 'Copy' ? commonDirectory(pairs) : '';
  const prefix = target === null ? source : utf8Text(target);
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
    <Confirm title={title} verb={job} isDangerous={job === 'Delete'} isReady={isReady} run={run}>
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
  const except = space === 'keys' ? ', except those for which it names a lease' : '';
  return {
    Export: `This saves the names and values of these ${space} as lines of JSON, ${without}.`,
    Copy: `This writes the values under new names, ${without}. ${kind}${inSteps}`,
    Delete: `This deletes these ${space}, and stops if one has changed since now. ${inSteps}`,
    Import: `This writes the ${space} of the file${except}. ${kind}${inSteps}`,
  }[job];
}

/** The longest prefix that ends in a slash and is common to all keys. `pairs` must be sorted by
 * key. */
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
  const pairs = new Map<string, Pair>();
  let bytes = 0;
  const add = (all: readonly (Pair | null)[]): void => {
    for (const pair of all.filter((one) => one !== null)) {
      pairs.set(pair.key, pair);
      bytes += pair.value.length;
    }
    if (pairs.size <= keysMax && bytes <= bytesMax) return;
    const most = `${number(keysMax)} ${space} and ${size(bytesMax)}`;
    throw new Error(`the console handles up to ${most} at once`);
  };
  for (const { name } of chosen.filter(({ isPrefix }) => isPrefix)) {
    const request = { prefix: textBytes(name), withValues: true };
    for await (const { hits } of search(space, request, signal)) add(hits);
  }
  while (single.length > 0) {
    add(await Promise.all(single.splice(0, askedKeysMax).map((key) => read(space, key, signal))));
  }
  return [...pairs.values()].sort((a, b) => (a.key < b.key ? -1 : 1));
}

const base64: Base64 = {
  encode: (bytes) => btoa(byteText(bytes)),
  decode: (text) => textBytes(atob(text)),
};

function save(space: Space, pairs: readonly Pair[]): void {
  const lines = pairs.map(({ key, value }) =>
    formatKeyLine({ key: textBytes(key), value: textBytes(value), lease: 0 }, base64),
  );
  const url = URL.createObjectURL(new Blob(lines));
  download(url, `${space}.jsonl`);
  setTimeout(() => URL.revokeObjectURL(url), 60_000);
}

/** The keys of a file. A key that had a lease is left out, because without its lease a lock would
 * be held for ever. */
async function pairsInFile(file: File): Promise<readonly Pair[]> {
  // Base64 and the names of the fields make the file of the largest export twice as large.
  if (file.size > 2 * bytesMax) throw new Error(tooLargeFile);
  const pairs: Pair[] = [];
  try {
    for await (const { key, value, lease } of readKeyFile(chunksOf(file), base64)) {
      if (lease === 0) pairs.push({ key: byteText(key), value: byteText(value), revision: 0 });
      if (pairs.length > keysMax) break;
    }
  } catch (error) {
    const { line, message } = error as KeyFileError;
    throw new Error(`line ${line} of the file: ${message}`);
  }
  if (pairs.length > keysMax) throw new Error(tooLargeFile);
  return pairs;
}

/** Reads a file in parts. Safari cannot iterate over `file.stream()`. */
async function* chunksOf(file: File): AsyncGenerator<Uint8Array> {
  for (let at = 0; at < file.size; at += batchBytesMax) {
    yield new Uint8Array(await file.slice(at, at + batchBytesMax).arrayBuffer());
  }
}

/** Writes the changes in several transactions. After a failure it rejects with an error that says
 * how many changes are done. */
async function writeAll(space: Space, all: readonly Change[]): Promise<void> {
  for (let at = 0; at < all.length; ) {
    let bytes = 0;
    const changes = all.slice(at, at + changesMax).filter(({ key, value }, position) => {
      bytes += key.length + (value?.length ?? 0);
      return position === 0 || bytes <= batchBytesMax;
    });
    const progress = `${number(at)} of ${counted(all.length, nounOf(space))} are done`;
    await write(space, ...changes).catch(({ message }) => {
      throw new Error(`${message}. ${progress}`);
    });
    at += changes.length;
  }
}
