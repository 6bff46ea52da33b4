/**
 * The view of streams: their list, and the records of one, from its end, a time or a number.
 */

import type { VNode } from 'preact';
import { utf8Text } from '../../../core/base/text/byte-text.ts';
import { excerpt } from '../../../core/base/text/excerpts.ts';
import { sizeText } from '../../../core/base/text/units.ts';
import { failuresSuffix } from '../../../service/proto/client/dead-letter-names.ts';
import { Accordion, type Opened, useOpened } from './accordion.tsx';
import { Confirm, type Run } from './confirm.tsx';
import {
  Answer,
  Badge,
  Empty,
  Facts,
  Headline,
  NoRows,
  Now,
  Opens,
  Pages,
  Problem,
  SearchField,
  Split,
  Table,
  useMayWrite,
} from './parts.tsx';
import { go, href, hrefWith, useRoute, wholeOf } from './route.ts';
import { call, type ResponseOf, useLive } from './server.ts';
import { counted, duration, flat, moment, number, shown, textOf } from './text.ts';
import { isJson } from './value-text.ts';
import { Value } from './value-view.tsx';

/** The size of one page: how many streams are listed, and how many records and bytes are read. */
const pageStreams = 100;
const pageRecords = 50;
const pageBytes = 512 * 1024;

/** The URL parameters with which a stream is followed. Otherwise the page has the records up to
 * `seq`, after `after`, or from `time` on. */
const atEnd = { seq: '', after: '', time: '' };

/** The URL parameters with which no stream is chosen. */
const none = { ...atEnd, stream: '' };

type Records = ResponseOf<'read'>;
type State = ResponseOf<'getStream'>;

const isSealed = ({ views }: State): boolean => (views.at(-1)?.endSeq ?? null) !== null;

/** The console's view of streams: their list, and the records of the chosen stream. */
export function StreamsView(): VNode {
  const { stream = '' } = useRoute().params;
  const count = useLive('getOverview').value?.streams;
  return (
    <>
      <Headline title="Streams">
        {count !== undefined && `${counted(count, 'stream')}.`} New records appear as they are
        appended.
      </Headline>
      <div class="toolbar">
        <SearchField label="Beginning of the name" />
      </div>
      <Split noun="stream" list={<StreamList />} none={none}>
        {stream !== '' && <Stream key={stream} stream={textOf(stream) ?? ''} />}
      </Split>
    </>
  );
}

function StreamList(): VNode {
  const { stream = '', q = '', from = '' } = useRoute().params;
  const request = { prefix: textOf(q) ?? '', after: textOf(from) ?? '', limit: pageStreams };
  const list = ({ streams, more }: ResponseOf<'listStreams'>): VNode => (
    <>
      {streams.length === 0 && (
        <NoRows noun="streams" page="from">
          There are no streams.
        </NoRows>
      )}
      {streams.map(({ name, state }) => (
        <div key={name} class={`line ${utf8Text(name) === stream ? 'current' : ''}`}>
          <a class="name" href={href('streams', { q, from, stream: utf8Text(name) })}>
            {shown(utf8Text(name))}
          </a>
          {isSealed(state) && <Badge>sealed</Badge>}
          <small>{number(state.nextSeq - state.firstSeq)}</small>
        </div>
      ))}
      <Pages
        param="from"
        next={more ? utf8Text(streams.at(-1)?.name ?? '') : null}
        noun="streams"
      />
    </>
  );
  return (
    <nav class="card tree" aria-label="Streams">
      <Answer to={useLive('listStreams', request)}>{list}</Answer>
    </nav>
  );
}

function jump(event: Event): void {
  event.preventDefault();
  const form = event.currentTarget as HTMLFormElement;
  const given = new FormData(form);
  go({
    ...atEnd,
    seq: String(given.get('seq')),
    time: String(Date.parse(String(given.get('time'))) || ''),
  });
  form.reset();
}

function Stream({ stream }: { readonly stream: string }): VNode {
  const { params } = useRoute();
  const [seq, after, time] = [wholeOf(params.seq), wholeOf(params.after), wholeOf(params.time)];
  const isTail = seq + after + time === 0;
  const { value: state, error } = useLive('getStream', { stream });
  // A number outside the stream stands for its nearest end.
  const [wanted, { firstSeq = 0, nextSeq = 0 } = {}] = [seq || after + 1, state];
  const fromSeq = isTail || wanted < firstSeq || wanted >= nextSeq ? 0 : wanted;
  const backwards = isTail || wanted >= nextSeq || (seq > 0 && seq >= firstSeq);
  const from = seq + after === 0 && time > 0 ? { sinceMillis: time } : { fromSeq, backwards };
  const records = useLive('read', { stream, ...from, limit: pageRecords, bytesMax: pageBytes });
  const opened = useOpened(records, `${seq} ${after} ${time} ${state?.id}`);
  return (
    <>
      <div class="card-head">
        <h2 class="mono">{shown(utf8Text(stream))}</h2>
        {isTail && opened.id !== null ? (
          <Badge>paused while a record is open</Badge>
        ) : isTail ? (
          <Now otherwise="the last known end">
            <Badge tone="good">following the end</Badge>
          </Now>
        ) : (
          <a href={hrefWith(atEnd)}>Follow the end</a>
        )}
      </div>
      {state && <About stream={stream} {...state} />}
      <form class="toolbar" onSubmit={jump}>
        <input name="seq" type="number" min={1} aria-label="Sequence number" placeholder="Number" />
        <input name="time" type="datetime-local" step={1} aria-label="Time" />
        <button type="submit">Jump</button>
      </form>
      <Answer to={error ? { error } : opened.data}>
        {(value) => (
          <RecordList
            {...{ stream, opened, ...value }}
            isBehind={isTail && nextSeq > value.nextSeq}
          />
        )}
      </Answer>
    </>
  );
}

function About(props: State & { readonly stream: string }): VNode {
  const { stream, id, firstSeq, nextSeq, bytes, views, retention } = props;
  const range = nextSeq > firstSeq ? `${number(firstSeq)} to ${number(nextSeq - 1)}` : 'none';
  // The stream's id is sent too, so that only the stream that was shown when the dialog opened is
  // deleted, never a later stream of the same name.
  const run: Run = async (signal) => {
    await call('deleteStream', { stream, streamId: id }, signal);
    return 'the stream is deleted';
  };
  const deletion = (
    <Confirm
      title={`Delete ${shown(utf8Text(stream))}?`}
      verb="Delete"
      isDangerous
      run={run}
      after={() => go(none)}
    >
      <p>
        Its records and consumer groups are deleted, and programs that follow it get an error. It
        cannot be undone.
      </p>
      {/^machine\/.+\/\//s.test(stream) && (
        <p class="note warn">This stream belongs to a state machine, which may lose its state.</p>
      )}
    </Confirm>
  );
  const { view = 1, firstSeq: viewSeq = 1 } = views.at(-1) ?? {};
  const kept = [
    retention?.recordsMax && counted(retention.recordsMax, 'record'),
    retention?.bytesMax && sizeText(retention.bytesMax),
    retention?.ageMillisMax && duration(retention.ageMillisMax),
  ];
  const facts = {
    Records: range,
    Size: sizeText(bytes),
    View: view > 1 ? `${view}, from record ${number(viewSeq)}` : null,
    Retention: kept.filter(Boolean).join(', ') || null,
  };
  return (
    <>
      {isSealed(props) && (
        <p class="note warn">
          This stream is sealed. Appends fail until a program opens view {view + 1}.
        </p>
      )}
      <Facts of={facts} />
      <Groups stream={stream} />
      {useMayWrite() && (
        <div class="buttons">
          <Opens dialog={deletion}>Delete stream</Opens>
        </div>
      )}
    </>
  );
}

function Groups({ stream }: { readonly stream: string }): VNode {
  const { value: { groups = [] } = {}, error } = useLive('listGroups', { stream });
  const mayWrite = useMayWrite();
  const heads = ['Consumer group', 'Waiting>', 'In work>', 'Delayed>', 'Dead letters>'];
  if (error) return <Problem error={error} />;
  return (
    <Table label="Consumer groups" heads={mayWrite ? [...heads, 'Action'] : heads}>
      {groups.map(({ name, waiting, held, delayed, isPaused }) => (
        <tr key={name}>
          <th scope="row">
            {shown(utf8Text(name))} {isPaused && <Badge tone="warn">paused</Badge>}
          </th>
          <td class="number">{number(waiting)}</td>
          <td class="number">{number(held)}</td>
          <td class="number">{number(delayed)}</td>
          <td class="number">
            <DeadLetters stream={stream} group={name} />
          </td>
          {mayWrite && (
            <td>
              <PauseOrResume stream={stream} group={name} isPaused={isPaused} />
            </td>
          )}
        </tr>
      ))}
    </Table>
  );
}

/** Links to the streams that have a group's dead letters. A dash says that there are none. */
function DeadLetters({ stream, group }: { stream: string; group: string }) {
  const { value, error } = useLive('getDeadLetters', { stream });
  if (value === undefined) return error ? <span title={error.message}>unknown</span> : '…';
  const places = value.places.filter((one) => one.group === group);
  if (places.length === 0) return value.isComplete ? '–' : 'none found, but too many to search';
  return places.map(({ stream: name, count, hasMore }) => (
    <div key={name}>
      <a href={href('streams', { stream: utf8Text(name) })} title={shown(utf8Text(name))}>
        {hasMore && 'at least '}
        {number(count)}
      </a>
    </div>
  ));
}

function PauseOrResume(props: { stream: string; group: string; isPaused: boolean }): VNode {
  const { stream, group, isPaused } = props;
  const verb = isPaused ? 'Resume' : 'Pause';
  const run: Run = async (signal) => {
    await call(isPaused ? 'resumeGroup' : 'pauseGroup', { stream, group }, signal);
    return `the group is ${isPaused ? 'resumed' : 'paused'}`;
  };
  const dialog = (
    <Confirm title={`${verb} ${shown(utf8Text(group))}?`} verb={verb} run={run}>
      <p>
        {isPaused
          ? 'Its consumers get records again at once.'
          : 'Its consumers finish the records that they hold, and get no more until you resume it.'}
      </p>
    </Confirm>
  );
  return <Opens dialog={dialog}>{verb}</Opens>;
}

/** Says why a record was given up, if it is a dead letter. Its consumer has appended the reason to
 * a second stream, in the same transaction. */
function WhyDead({ stream, record }: { stream: string; record: Records['records'][number] }) {
  const request = { stream: stream + failuresSuffix, sinceMillis: record.timeMillis, limit: 1000 };
  const found = useLive('read', request).value?.records.find((one) => one.index === record.index);
  const text = textOf(found?.data ?? '') ?? '';
  const { stream: queue, group, seq, deliveries, error } = Object(isJson(text) && JSON.parse(text));
  if (typeof error !== 'string') return null;
  const named = (name: unknown): string => shown(utf8Text(String(name)));
  return (
    <p class="note warn">
      The group {named(group)} gave up{' '}
      <a href={href('streams', { stream: utf8Text(String(queue)), seq: String(seq) })}>
        record {String(seq)} of {named(queue)}
      </a>{' '}
      after {counted(Number(deliveries), 'attempt')}: {named(error)}
    </p>
  );
}

function RecordList(
  props: Records & { stream: string; opened: Opened<unknown>; isBehind: boolean },
) {
  const { stream, records, firstSeq, nextSeq, opened, isBehind } = props;
  if (records.length === 0) {
    const isEmpty = nextSeq === firstSeq;
    return <Empty>{isEmpty ? 'The stream has no records.' : 'All its records are earlier.'}</Empty>;
  }
  const numbers = records.map(({ seq }) => seq);
  const [first, last] = [Math.min(...numbers), Math.max(...numbers)];
  const summary = ({ seq, timeMillis, key, data }: Records['records'][number]): VNode => (
    <>
      <span class="mono muted seq">{String(seq).padStart(String(last).length)}</span>
      {key !== '' && <Badge>{shown(utf8Text(key))}</Badge>}
      <span class="mono data">{flat(excerpt(data, 0, 200))}</span>
      <small>{moment(timeMillis)}</small>
    </>
  );
  return (
    <>
      <Accordion
        {...{ opened, isBehind }}
        rows={records.toSorted((a, b) => b.seq - a.seq)}
        idOf={({ seq }) => seq}
        summary={summary}
      >
        {(record) => (
          <>
            <WhyDead stream={stream} record={record} />
            <Value bytes={record.data} />
          </>
        )}
      </Accordion>
      <div class="buttons">
        {first > firstSeq && <a href={hrefWith({ ...atEnd, seq: String(first - 1) })}>Earlier</a>}
        {last < nextSeq - 1 && <a href={hrefWith({ ...atEnd, after: String(last) })}>Later</a>}
      </div>
    </>
  );
}
