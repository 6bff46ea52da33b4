/**
 * Shows one key or znode: its value, its lease and its earlier versions. It follows their changes.
 */

import type { ComponentChildren, VNode } from 'preact';
import { useEffect, useState } from 'preact/hooks';
import { formatLeaseId } from '../../base/lease-id.js';
import { textBytes } from '../../base/text/byte-text.js';
import {
  Accordion,
  Answer,
  Badge,
  Button,
  Confirm,
  Empty,
  Facts,
  Opens,
  Problem,
  useMayWrite,
} from './parts.js';
import { call, type Live, type ResponseOf, useLive } from './server.js';
import { type Pair, type Space, write } from './stored.js';
import { duration, nounOf, roughly, shown, size } from './text.js';
import { ValueEditor } from './value-editor.js';
import { Difference, Value } from './value-view.js';

/** The history of a key: its name, and its versions, the newest first. */
type Past = ResponseOf<'getVersions'> & { readonly name: string };

const absent = { value: '', modRevision: 0, createRevision: 0, version: 0, lease: '0' };

/** Loads the version at index `at` of a key's history; the value is `absent` if there is no such
 * version, or it is a deletion. While another version loads, the previous value stays. */
function useVersion({ name, versions, compactedRevision }: Past, at: number) {
  const [loaded, setLoaded] = useState<Live<typeof absent>>({});
  const version = versions[at];
  // The newest version is read at revision 0, which means now, so that a compaction cannot fail the
  // read.
  const revision = at === 0 ? 0 : Math.max(version?.revision ?? 0, compactedRevision);
  useEffect(() => {
    if (version?.bytes == null) return setLoaded({ value: absent });
    const stop = new AbortController();
    call('get', { key: textBytes(name), revision }, stop.signal).then(
      ({ keys: [value = absent] }) => setLoaded({ value }),
      (error) => stop.signal.aborted || setLoaded((last) => ({ ...last, error })),
    );
    return () => stop.abort();
  }, [version?.revision, revision]);
  return loaded;
}

/** The panel that shows one key: its value, its details and its history. */
export function KeyPanel({ name }: { readonly name: string }): VNode {
  const past = useLive('getVersions', { key: textBytes(name) });
  return <Answer to={past}>{(value) => <Key {...value} name={name} />}</Answer>;
}

function Key(past: Past): VNode {
  const panel = ({
    value,
    modRevision: revision,
    createRevision,
    version,
    lease,
  }: typeof absent) => {
    // Edits are conditional on the revision whose value the operator sees, which may be a moment
    // old.
    const now = { key: past.name, value, revision };
    const facts = { Revision: revision, 'Created in revision': createRevision, Writes: version };
    const hasPast = past.versions.length > 0;
    return (
      <>
        <Stored space="keys" now={now} facts={revision > 0 ? facts : null} lease={lease}>
          {hasPast ? 'This key was deleted.' : 'It does not exist.'}
        </Stored>
        {hasPast && <History past={past} now={now} />}
      </>
    );
  };
  const { value, error } = useVersion(past, 0);
  // An error is shown beside the panel, not instead of it, because removing the panel would discard
  // an edit in progress.
  return (
    <>
      {error && <Problem error={error} />}
      {value && panel(value)}
    </>
  );
}

/** The panel that shows one ZooKeeper znode. Unlike a key, a znode has no history. */
export function ZnodePanel({ name }: { readonly name: string }): VNode {
  const panel = ({ exists, data, zxid, lease, ...znode }: ResponseOf<'getZnode'>): VNode => {
    const facts = {
      Kind: znode.kind,
      Version: znode.version,
      Zxid: `0x${zxid.toString(16)}`,
      Children: znode.children,
      ACL: znode.acl.join(', '),
    };
    const now = { key: name, value: data, revision: zxid };
    return (
      <Stored space="znodes" now={now} facts={exists ? facts : null} lease={lease}>
        It does not exist.
      </Stored>
    );
  };
  return <Answer to={useLive('getZnode', { path: textBytes(name) })}>{panel}</Answer>;
}

/**
 * Shows the value of a key or a znode, with buttons to edit and delete it.
 * @param props.facts details by their labels; null: the key does not exist, and `props.children` is
 * shown instead
 */
function Stored(props: {
  space: Space;
  now: Pair;
  facts: Readonly<Record<string, ComponentChildren>> | null;
  lease: string;
  children: string;
}): VNode {
  const { space, now, facts, lease } = props;
  const [isEditing, setEditing] = useState(false);
  const name = shown(now.key);
  const remove = () => write(space, { key: now.key, value: null, expected: now.revision });
  const deletion = (
    <Confirm title={`Delete ${name}?`} verb="Delete" isDangerous run={remove}>
      <p>
        Programs that watch this {nounOf(space)} see the deletion.{' '}
        {space === 'keys'
          ? 'You can restore it from its history, until that is compacted.'
          : 'It cannot be undone.'}
      </p>
    </Confirm>
  );
  const left = lease === '0' ? null : <TimeLeft lease={lease} />;
  return (
    <>
      <div class="card-head">
        <h2 class="mono">{name}</h2>
        {useMayWrite() && facts && !isEditing && (
          <div class="row">
            <Button onClick={() => setEditing(true)}>Edit</Button>
            <Opens dialog={deletion}>Delete</Opens>
          </div>
        )}
      </div>
      {facts && <Facts of={{ ...facts, Size: size(now.value.length), Lease: left }} />}
      {isEditing && <ValueEditor space={space} now={now} close={() => setEditing(false)} />}
      {!isEditing && (facts ? <Value bytes={now.value} /> : <Empty>{props.children}</Empty>)}
    </>
  );
}

function TimeLeft({ lease }: { readonly lease: string }): string {
  const { value } = useLive('getLease', { lease });
  const left = value && `, ${duration(value.remainingMillis)} of ${duration(value.ttlMillis)} left`;
  return formatLeaseId(BigInt(lease)) + (left ?? '');
}

function History({ past, now }: { past: Past; now: Pair }): VNode {
  const summary = ({ revision, bytes, written }: Past['versions'][number], at: number): VNode => (
    <>
      <span>Revision {revision}</span>
      {at === 0 && bytes !== null && <Badge tone="accent">current</Badge>}
      <small>
        {bytes === null ? 'deleted' : size(bytes)} · {roughly(written)}
      </small>
    </>
  );
  return (
    <>
      <h3>History</h3>
      <Accordion rows={past.versions} idOf={({ revision }) => revision} summary={summary}>
        {(_, at) => <Version past={past} now={now} at={at} />}
      </Accordion>
      {past.hasOlder && <p class="muted">Older versions are compacted, or not listed.</p>}
    </>
  );
}

/** Shows how one version of a key differs from the version before, with a button to restore it. */
function Version({ past, now, at }: { past: Past; now: Pair; at: number }): VNode {
  const [after, before] = [useVersion(past, at), useVersion(past, at + 1)];
  const mayRestore = useMayWrite() && at > 0;
  const details = ({ value, modRevision: revision }: typeof absent): VNode => {
    const restore = () => write('keys', { key: now.key, value, expected: now.revision });
    const confirm = (
      <Confirm title={`Restore revision ${revision}?`} verb="Restore" run={restore}>
        <p>The old value is written as a new revision. This changes:</p>
        <Difference before={now.value} after={value} />
      </Confirm>
    );
    return (
      <>
        <Answer to={before}>{(old) => <Difference before={old.value} after={value} />}</Answer>
        {mayRestore && revision > 0 && <Opens dialog={confirm}>Restore this version</Opens>}
      </>
    );
  };
  return <Answer to={after}>{details}</Answer>;
}
