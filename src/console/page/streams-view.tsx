/**
 * The view of streams: their list, and the records of one, from its end, a time or a number.
 */

import type { VNode } from 'preact';
import { useState } from 'preact/hooks';
import type { Queries } from '../backend/messages.js';
import { Answer, Badge, Confirm, Empty, Facts, Table, useMayWrite } from './parts.js';
import { go, href, hrefWith, useRoute } from './route.js';
import { act, useLive } from './server.js';
import { bytesOf, counted, moment, number, shown, size, textOf } from './text.js';
import { Value } from './value-view.js';

/** The number of records in an answer of the server. */
const pageRecords = 50;

type Records = Queries['records'][1];

/** The view. */
export function StreamsView(): VNode {
  const { stream = '', q = '', from = '' } = useRoute().params;
  const streams = useLive('streams', { prefix: textOf(q) ?? '', from: textOf(from) ?? '' });
  const count = useLive('cluster', {}).value?.streams ?? 0;
  return (
    <>
      <div class="headline">
        <h1>Streams</h1>
        <p>{counted(count, 'stream')}. New records appear as they are appended.</p>
      </div>
      <div class="toolbar">
        <input
          type="search"
          aria-label="Beginning of the name"
          placeholder="Beginning of the name"
          value={textOf(q) ?? ''}
          onInput={(event) => go({ q: bytesOf(event.currentTarget.value), from: '' }, false)}
        />
      </div>
      <div class={`split narrow ${stream === '' ? '' : 'chosen'}`}>
        <nav class="card tree" aria-label="Streams">
          <Answer to={streams}>
            {({ rows, next }) => (
              <>
                {rows.length === 0 && <Empty>There are no such streams.</Empty>}
                {rows.map(({ name, state }) => (
                  <div key={name} class={`line ${bytesOf(name) === stream ? 'current' : ''}`}>
                    <a class="name" href={href('streams', { q, from, stream: bytesOf(name) })}>
                      {shown(bytesOf(name))}
                    </a>
                    <small>{number(state.nextSeq - state.firstSeq)}</small>
                  </div>
                ))}
                {next !== null && (
                  <a class="line" href={hrefWith({ from: bytesOf(next) })}>
                    Next streams
                  </a>
                )}
              </>
            )}
          </Answer>
        </nav>
        {stream === '' ? (
          <div class="card">
            <Empty>Choose a stream to see its records.</Empty>
          </div>
        ) : (
          <Stream key={stream} name={stream} />
        )}
      </div>
    </>
  );
}

function Stream({ name }: { readonly name: string }): VNode {
  const { params } = useRoute();
  const [seq, time] = [Number(params.seq) || 0, Number(params.time) || 0];
  const records = useLive('records', { stream: textOf(name) ?? '', seq, time });
  const isTail = seq === 0 && time === 0;
  const jump = (event: Event): void => {
    event.preventDefault();
    const form = event.currentTarget as HTMLFormElement;
    const given = new FormData(form);
    go({
      seq: String(given.get('seq')),
      time: String(Date.parse(String(given.get('time'))) || ''),
    });
    form.reset();
  };
  return (
    <section class="card panel" aria-label="Chosen stream">
      <a class="back" href={hrefWith({ stream: '', seq: '', time: '' })}>
        ← Back to the list
      </a>
      <div class="card-head">
        <h2 class="mono">{shown(name)}</h2>
        {isTail ? (
          <Badge tone="good">following the end</Badge>
        ) : (
          <a href={hrefWith({ seq: '', time: '' })}>Follow the end</a>
        )}
      </div>
      {records.value && <About of={records.value} />}
      {records.value && <Deletion name={name} id={records.value.state.id} />}
      <form class="toolbar" onSubmit={jump}>
        <input name="seq" type="number" min={1} aria-label="Sequence number" placeholder="Number" />
        <input name="time" type="datetime-local" step={1} aria-label="Time" />
        <button type="submit">Jump</button>
      </form>
      <Answer to={records}>{(value) => <RecordList of={value} />}</Answer>
    </section>
  );
}

/** It deletes the stream that was shown when the dialog opened, never a later one of its name. */
function Deletion({ name, id }: { readonly name: string; readonly id: number }): VNode | null {
  const [chosenId, setChosenId] = useState<number | null>(null);
  if (!useMayWrite()) return null;
  const run = async (): Promise<string> => {
    const line = await act('deleteStream', { stream: textOf(name) ?? '', id: chosenId ?? 0 });
    go({ stream: '', seq: '', time: '' });
    return line;
  };
  return (
    <div class="buttons">
      <button type="button" onClick={() => setChosenId(id)}>
        Delete stream
      </button>
      {chosenId !== null && (
        <Confirm
          title={`Delete ${shown(name)}?`}
          verb="Delete"
          isDangerous
          run={run}
          close={() => setChosenId(null)}
        >
          <p>
            Its records and consumer groups are deleted, and programs that follow it get an error.
            It cannot be undone.
          </p>
        </Confirm>
      )}
    </div>
  );
}

function About({ of: { state, groups } }: { readonly of: Records }): VNode {
  const { firstSeq, nextSeq, bytes } = state;
  const range = nextSeq > firstSeq ? `${number(firstSeq)} to ${number(nextSeq - 1)}` : 'none';
  return (
    <>
      <Facts
        of={[
          ['Records', range],
          ['Size', size(bytes)],
        ]}
      />
      {groups.length > 0 && (
        <Table
          label="Consumer groups"
          heads={['Consumer group', 'Waiting>', 'In work>', 'Delayed>']}
        >
          {groups.map(({ name, waiting, held, delayed }) => (
            <tr key={name}>
              <th scope="row">{name}</th>
              <td class="number">{number(waiting)}</td>
              <td class="number">{number(held)}</td>
              <td class="number">{number(delayed)}</td>
            </tr>
          ))}
        </Table>
      )}
    </>
  );
}

function RecordList({ of: { rows, state } }: { readonly of: Records }): VNode {
  const [open, setOpen] = useState(0);
  if (rows.length === 0) return <Empty>There are no records here.</Empty>;
  const numbers = rows.map(({ seq }) => seq);
  const [first, last] = [Math.min(...numbers), Math.max(...numbers)];
  const at = (seq: number): string => hrefWith({ seq: String(seq), time: '' });
  return (
    <>
      <ol class="history records">
        {rows.map(({ seq, time, key, data, bytes }) => (
          <li key={seq}>
            <button
              type="button"
              class="directory"
              aria-expanded={open === seq}
              onClick={() => setOpen(open === seq ? 0 : seq)}
            >
              <span class="mono muted seq">{String(seq).padStart(String(last).length)}</span>
              {key !== null && <Badge>{shown(bytesOf(key))}</Badge>}
              <span class="mono data">{shown(data.slice(0, 200))}</span>
              <small>{moment(time)}</small>
            </button>
            {open === seq && <Value bytes={data} />}
            {open === seq && bytes > data.length && (
              <p class="muted">This is the beginning of {size(bytes)}.</p>
            )}
          </li>
        ))}
      </ol>
      <div class="buttons">
        {first > state.firstSeq && (
          <a href={at(Math.max(state.firstSeq, first - pageRecords))}>Earlier</a>
        )}
        {last < state.nextSeq - 1 && <a href={at(last + 1)}>Later</a>}
      </div>
    </>
  );
}
