/**
 * Exports, imports, copies and deletes many keys or znodes. Files are those of `quorate export`.
 * An import also reads the output of `etcdctl get -w json`.
 *
 * Invariant: only the keys that the dialog has counted are changed. A deletion stops at a key that
 * was written since then. An export and a copy take the values from when they are confirmed. A key
 * with a lease is never imported or copied: without its lease, a lock would be held for ever.
 */

import { useEffect, useRef, useState } from 'preact/hooks';
import { byteText, textBytes, utf8Text } from '../../../core/base/text/byte-text.ts';
import { excerpt } from '../../../core/base/text/excerpts.ts';
import { sizeText } from '../../../core/base/text/units.ts';
import { leaseIdOf64 } from '../../../service/model/lease-id.ts';
import { batchesOf } from '../../../service/proto/client/key-batches.ts';
import { type KeyFileError, readKeyFile } from '../../../service/proto/client/key-file.ts';
import { formatKeyLine } from '../../../service/proto/client/key-lines.ts';
import { Confirm, type Run } from './confirm.tsx';
import type { Selection } from './key-tree.tsx';
import { entityWarnings, leasedText, leaseWarnings } from './lease-warnings.ts';
import { Answer, Button, dialog, download, Field, useMayWrite, Warnings } from './parts.tsx';
import type { Failure, Live } from './server.ts';
import { type Pair, readAll, type Space, search, write, writeNew } from './stored.ts';
import { counted, nounOf, number, shown, textOf } from './text.ts';

/** The most keys that one bulk action loads, as `bytesMax` is the most bytes: what a browser can
 * hold without trouble. */
const keysMax = 200_000;
const bytesMax = 128 * 1024 * 1024;

const tooLargeFile =
  `the console imports up to ${number(keysMax)} keys and ${sizeText(2 * bytesMax)} at once: ` +
  'use quorate import';

/** The bytes of a file that are read at once. */
const chunkBytes = 1024 * 1024;

/** The most keys that a dialog lists. A result names `namedMax` of those that were skipped. */
const listedMax = 8;
const namedMax = 3;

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
    if (file) open('Import', (signal) => pairsInFile(file, signal));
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
  const isWriting = job === 'Copy' || job === 'Import';
  const chosenOf = (found: readonly Pair[]) => {
    const all = found.filter(({ key }) => job === 'Export' || !isReserved(key));
    const pairs = isWriting ? all.filter(({ lease }) => lease === '0') : all;
    return { pairs, leased: all.length - pairs.length };
  };
  const { pairs, leased } = chosenOf(loaded.value ?? []);
  const noun = nounOf(space);
  const source = job === 'Copy' ? commonDirectory(pairs) : '';
  const prefix = target === null ? source : utf8Text(target);
  const renamed = (key: string): string => prefix + key.slice(source.length);
  const run: Run = async (signal, progressed) => {
    const seen = loaded.value ?? [];
    const found = job === 'Export' || job === 'Copy' ? await load(signal) : seen;
    const known = new Set(seen.map(({ key }) => key));
    const now = chosenOf(found.filter(({ key }) => job === 'Export' || known.has(key)));
    if (job === 'Export') save(space, now.pairs);
    // A key that has lost its lease since may lie outside of the directory that is replaced.
    const inside = now.pairs.filter(({ key }) => key.startsWith(source));
    const wanted = inside.map((pair) => ({ ...pair, key: renamed(pair.key) }));
    return await perform({ ...now, space, job, pairs: wanted, replaces }, signal, progressed);
  };
  const isReady = job === 'Import' ? 'value' in loaded : pairs.length > 0;
  const title = `${job} ${loaded.value ? counted(pairs.length, noun) : space}`;
  return (
    <Confirm
      title={title}
      verb={job}
      isDangerous={job === 'Delete'}
      isReady={isReady && (job !== 'Copy' || prefix !== source)}
      run={run}
      after={done}
    >
      <p>{effectOf(job, space)}</p>
      {job === 'Copy' && loaded.value && (
        <Field
          label={source ? `Replace ${shown(source)} by` : 'Put in front of each name'}
          value={target ?? textOf(source) ?? ''}
          change={setTarget}
        />
      )}
      {leased > 0 && <p class="note">This skips {leasedText(space, leased)}.</p>}
      {!isWriting && <Warnings of={leaseWarnings(space, job, pairs)} />}
      {job !== 'Export' && (
        <Warnings
          of={entityWarnings(
            space,
            pairs.map(({ key }) => renamed(key)),
          )}
        />
      )}
      <Answer to={loaded}>
        {() => (
          <pre>
            {pairs.length === 0 && `There are no ${space} to ${job.toLowerCase()}.`}
            {pairs.slice(0, listedMax).map(({ key }) => `${shown(renamed(key))}\n`)}
            {pairs.length > listedMax && `… and ${number(pairs.length - listedMax)} more`}
          </pre>
        )}
      </Answer>
      {isWriting && (
        <label class="row">
          <input type="checkbox" checked={replaces} onChange={() => setReplaces(!replaces)} />
          Replace {space} that exist
        </label>
      )}
    </Confirm>
  );
}

/** What a dialog has counted, and the operator has agreed to. */
interface Work {
  readonly space: Space;
  readonly job: Job;
  readonly pairs: readonly Pair[];
  /** How many keys are left out because they have a lease. */
  readonly leased: number;
  readonly replaces: boolean;
}

/** Writes or deletes keys, step by step. Its result and its error say what it has done. */
async function perform(work: Work, ...[signal, progressed]: Parameters<Run>): Promise<string> {
  const { space, job, leased, replaces } = work;
  const [noun, existing] = [nounOf(space), [] as string[]];
  let count = 0;
  const summary = (): string => {
    const names = existing.slice(0, namedMax).map((key) => shown(key));
    const some = `${names.join(', ')}${existing.length > namedMax ? ', …' : ''}`;
    const parts = [
      `${counted(count - existing.length, noun)} ${results[job]}`,
      existing.length > 0 && `skipped ${counted(existing.length, `existing ${noun}`)} (${some})`,
      leased > 0 && `skipped ${leasedText(space, leased)}`,
    ];
    return parts.filter(Boolean).join(', ');
  };
  // A znode is created before its children, and deleted after them.
  const pairs = space === 'znodes' ? work.pairs.toSorted(byKey) : work.pairs;
  const step = async (batch: readonly Pair[]): Promise<void> => {
    // Cancel lets the step that was sent end, so that the numbers in the result are exact.
    if (signal.aborted) throw new Error('it was cancelled');
    try {
      if (job === 'Delete') await write(space, batch.map(deletionOf));
      else if (job !== 'Export') existing.push(...(await writeNew(space, batch, replaces)));
    } catch (error) {
      const { code, message } = error as Failure;
      if (job === 'Delete') throw error;
      if (batch.length === 1 || !blamesKey.test(code))
        throw new Error(`${placeOf(batch)}: ${message}`);
      // The server rejects a step as a whole, so halving it finds the key that is at fault.
      await step(batch.slice(0, batch.length >> 1));
      return await step(batch.slice(batch.length >> 1));
    }
    count += batch.length;
    progressed(`${number(count)} of ${counted(pairs.length, noun)} are done…`);
  };
  try {
    for await (const batch of batchesOf(job === 'Delete' ? pairs.toReversed() : pairs)) {
      await step(batch);
    }
  } catch (error) {
    throw new Error(`${(error as Failure).message}. Before that: ${summary()}`);
  }
  return summary();
}

/** The codes of the errors that one key can cause, and after which nothing was written. */
const blamesKey = /^(?:BAD_REQUEST|TOO_LARGE|NOT_FOUND|CONFLICT|PERMISSION_DENIED)$/;

/** Names the keys of a step that has failed, with their lines if they are from a file. */
function placeOf(batch: readonly Pair[]): string {
  const ends = batch.filter((_, at) => at === 0 || at === batch.length - 1);
  const places = ends.map(({ key, line }) => {
    return `“${shown(excerpt(key, 0, 200))}”${line === undefined ? '' : ` (line ${line})`}`;
  });
  return `it failed at ${places.join(' to ')}`;
}

const results = { Export: 'exported', Copy: 'copied', Delete: 'deleted', Import: 'imported' };

const byKey = (a: Pair, b: Pair): number => Number(a.key > b.key) - Number(a.key < b.key);

const deletionOf = ({ key, revision }: Pair) => ({ key, value: null, expected: revision });

function effectOf(job: Job, space: Space): string {
  const inSteps = 'It takes several steps if there are many, so programs may see it half done.';
  const kind = space === 'keys' ? '' : 'New znodes are persistent, with the ACL of their parent. ';
  const rest = `Existing ${space} are skipped, unless you replace them. ${kind}${inSteps}`;
  return {
    Export: `This saves the names and values of these ${space} as lines of JSON, as they are when you confirm.`,
    Copy: `This writes the values under new names. ${rest}`,
    Delete: `This deletes these ${space}, and stops if one has changed since now. ${inSteps}`,
    Import: `This writes the ${space} of the file. ${rest}`,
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
  const add = (all: readonly Pair[]): void => {
    for (const pair of all) {
      pairs.set(pair.key, pair);
      bytes += pair.value.length;
    }
    if (pairs.size <= keysMax && bytes <= bytesMax) return;
    const most = `${number(keysMax)} ${space} and ${sizeText(bytesMax)}`;
    throw new Error(`the console handles up to ${most} at once`);
  };
  for (const { name } of chosen.filter(({ isPrefix }) => isPrefix)) {
    const request = { prefix: textBytes(name), withValues: true };
    for await (const { hits } of search(space, request, signal)) add(hits);
  }
  for await (const part of readAll(space, single, signal)) add(part);
  return [...pairs.values()].sort(byKey);
}

function save(space: Space, pairs: readonly Pair[]): void {
  const lines = pairs.map(({ key, value, lease }) =>
    formatKeyLine({ key: textBytes(key), value: textBytes(value), lease: leaseIdOf64(lease) }),
  );
  const url = URL.createObjectURL(new Blob(lines));
  download(url, `${space}.jsonl`);
  setTimeout(() => URL.revokeObjectURL(url), 60_000);
}

async function pairsInFile(file: File, signal: AbortSignal): Promise<readonly Pair[]> {
  // Base64 and the names of the fields make the file of the largest export twice as large.
  if (file.size > 2 * bytesMax) throw new Error(tooLargeFile);
  const pairs: Pair[] = [];
  try {
    for await (const { key, value, lease, line } of readKeyFile(chunksOf(file))) {
      const texts = { key: byteText(key), value: byteText(value), lease: String(lease) };
      pairs.push({ ...texts, revision: 0, line });
      if (pairs.length > keysMax || signal.aborted) break;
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
  for (let at = 0; at < file.size; at += chunkBytes) {
    yield new Uint8Array(await file.slice(at, at + chunkBytes).arrayBuffer());
  }
}
