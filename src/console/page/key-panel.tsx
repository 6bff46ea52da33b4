/**
 * Shows one key: its value, its lease and its earlier versions. It follows changes of the key.
 */

import type { VNode } from 'preact';
import { useEffect, useState } from 'preact/hooks';
import type { KeyView, Space, VersionRow } from '../backend/messages.js';
import { Answer, Badge, Confirm, Empty, Facts } from './parts.js';
import { hrefWith } from './route.js';
import { act, ask, type Live, useLive } from './server.js';
import { duration, nounOf, roughly, shown, size } from './text.js';
import { ValueEditor } from './value-editor.js';
import { Difference, Value } from './value-view.js';

interface Named {
  readonly space: Space;
  readonly name: string;
}

/** The value of a version; empty if there is none. While another one loads, the last one stays. */
function useValue({ space, name }: Named, version: VersionRow | undefined) {
  const [loaded, setLoaded] = useState<Live<string> & { revision?: number }>({});
  const revision = version?.revision ?? 0;
  useEffect(() => {
    if (version?.bytes == null) return setLoaded({ value: '', revision });
    const stop = new AbortController();
    ask('value', { space, key: name, revision }, stop.signal).then(
      (value) => setLoaded({ value, revision }),
      (error) => stop.signal.aborted || setLoaded({ error }),
    );
    return () => stop.abort();
  }, [revision]);
  return loaded;
}

/** The panel. */
export function KeyPanel(props: Named & { readonly mayWrite: boolean }): VNode {
  const view = useLive('key', { space: props.space, key: props.name });
  return (
    <section class="card panel" aria-label="Chosen key">
      <a class="back" href={hrefWith({ key: '' })}>
        ← Back to the list
      </a>
      <Answer to={view}>{(value) => <Key {...props} view={value} />}</Answer>
    </section>
  );
}

function Key(props: Named & { readonly mayWrite: boolean; readonly view: KeyView }): VNode {
  const { space, name, mayWrite, view } = props;
  const [newest] = view.versions;
  const current = useValue(props, newest);
  const exists = newest?.bytes != null;
  const [doing, setDoing] = useState<{ what: 'edit' | 'delete'; revision: number } | null>(null);
  const close = (): void => setDoing(null);
  // The revision whose value the operator sees, which may be a moment old.
  const now = { value: current.value ?? '', revision: exists ? (current.revision ?? 0) : 0 };
  const remove = () =>
    act('write', { space, changes: [{ key: name, value: null, expected: doing?.revision ?? 0 }] });
  const { lease } = view;
  const left =
    lease && `${lease.id}, ${duration(lease.remainingMillis)} of ${duration(lease.ttlMillis)} left`;
  return (
    <>
      <div class="card-head">
        <h2 class="mono">{shown(name)}</h2>
        {mayWrite && exists && doing?.what !== 'edit' && (
          <div class="row">
            <button
              type="button"
              disabled={current.value === undefined}
              onClick={() => setDoing({ what: 'edit', ...now })}
            >
              Edit
            </button>
            <button type="button" onClick={() => setDoing({ what: 'delete', ...now })}>
              Delete
            </button>
          </div>
        )}
      </div>
      {exists && (
        <Facts
          of={[
            ...view.facts,
            ['Size', size(newest.bytes)],
            ...(left ? [['Lease', left] as const] : []),
          ]}
        />
      )}
      {doing?.what === 'edit' ? (
        <ValueEditor space={space} name={name} now={now} close={close} />
      ) : exists ? (
        <Answer to={current}>{(bytes) => <Value bytes={bytes} />}</Answer>
      ) : (
        <Empty>{newest ? 'This key was deleted.' : 'It does not exist.'}</Empty>
      )}
      {space === 'keys' && newest && <History {...props} now={now} />}
      {doing?.what === 'delete' && (
        <Confirm
          title={`Delete ${shown(name)}?`}
          verb="Delete"
          isDangerous
          run={remove}
          close={close}
        >
          <p>
            Programs that watch this {nounOf(space)} see the deletion.{' '}
            {space === 'keys'
              ? 'You can restore it from its history, until that is compacted.'
              : 'It cannot be undone.'}
          </p>
        </Confirm>
      )}
    </>
  );
}

type HistoryProps = Parameters<typeof Key>[0] & { now: { value: string; revision: number } };

function History(props: HistoryProps): VNode {
  const { versions, hasOlder } = props.view;
  const [open, setOpen] = useState(0);
  return (
    <>
      <h3>History</h3>
      <ol class="history">
        {versions.map(({ revision, bytes, written }, at) => (
          <li key={revision}>
            <button
              type="button"
              class="directory"
              aria-expanded={open === revision}
              onClick={() => setOpen(open === revision ? 0 : revision)}
            >
              <span>Revision {revision}</span>
              {at === 0 && bytes !== null && <Badge tone="accent">current</Badge>}
              <small>
                {bytes === null ? 'deleted' : size(bytes)} · {roughly(written)}
              </small>
            </button>
            {open === revision && <Version {...props} at={at} />}
          </li>
        ))}
      </ol>
      {hasOlder && <p class="muted">Older versions are compacted, or not listed.</p>}
    </>
  );
}

/** What a write has changed. */
function Version(props: HistoryProps & { readonly at: number }): VNode {
  const { space, name, view, at, mayWrite, now } = props;
  const version = view.versions[at] as VersionRow;
  const after = useValue(props, version);
  const before = useValue(props, view.versions[at + 1]);
  const [replaced, setReplaced] = useState<typeof now | null>(null);
  return (
    <Answer to={after}>
      {(value) => (
        <>
          <Answer to={before}>{(old) => <Difference before={old} after={value} />}</Answer>
          {mayWrite && at > 0 && version.bytes !== null && (
            <button type="button" onClick={() => setReplaced(now)}>
              Restore this version
            </button>
          )}
          {replaced && (
            <Confirm
              title={`Restore revision ${version.revision}?`}
              verb="Restore"
              close={() => setReplaced(null)}
              run={() =>
                act('write', {
                  space,
                  changes: [{ key: name, value, expected: replaced.revision }],
                })
              }
            >
              <p>The old value is written as a new revision. This changes:</p>
              <Difference before={replaced.value} after={value} />
            </Confirm>
          )}
        </>
      )}
    </Answer>
  );
}
