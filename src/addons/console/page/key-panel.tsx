/**
 * Shows one key or znode: its value, its lease and its earlier versions. It follows their changes.
 */

import type { ComponentChildren, VNode } from 'preact';
import { useEffect, useState } from 'preact/hooks';
import { textBytes } from '../../../core/base/text/byte-text.ts';
import { sizeText } from '../../../core/base/text/units.ts';
import { formatLeaseId } from '../../../service/model/lease-id.ts';
import { Accordion, useOpened } from './accordion.tsx';
import { Confirm, type Run } from './confirm.tsx';
import { KeyDifference, KeyValue } from './decoded-value.tsx';
import { useDraft } from './drafts.tsx';
import { entityOf } from './entity-keys.ts';
import { entityHref } from './entity-links.ts';
import { entityWarnings, leaseWarnings } from './lease-warnings.ts';
import {
  Answer,
  Badge,
  Button,
  Empty,
  Facts,
  Now,
  Opens,
  Problem,
  useMayWrite,
  Warnings,
} from './parts.tsx';
import { href } from './route.ts';
import { call, type Live, type ResponseOf, useLive } from './server.ts';
import { type Pair, type Space, write } from './stored.ts';
import { duration, nounOf, roughly, shownName, shownText } from './text.ts';
import { type Edit, editOf, isChanged, unsavedOf, ValueEditor } from './value-editor.tsx';

/** The history of a key: its name, and its versions, the newest first. */
type Past = ResponseOf<'getVersions'> & { readonly name: string };

type Written = Past['versions'][number];

const absent = { value: '', modRevision: 0, createRevision: 0, version: 0, lease: '0' };

/** Loads a version of a key; the value is `absent` if there is no such version, or it is a
 * deletion. While another version loads, the previous value stays. */
function useVersion({ name, versions, compactedRevision }: Past, version?: Written) {
  const [loaded, setLoaded] = useState<Live<typeof absent>>({});
  const isNewest = version?.revision === versions[0]?.revision;
  // The newest version is read at revision 0, which means now, so that a compaction cannot fail the
  // read.
  const revision = isNewest ? 0 : Math.max(version?.revision ?? 0, compactedRevision);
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
    const now = { key: past.name, value, revision, lease };
    const facts = { Revision: revision, 'Created in revision': createRevision, Writes: version };
    const hasPast = past.versions.length > 0;
    return (
      <>
        <Stored space="keys" now={now} facts={revision > 0 ? facts : null}>
          {hasPast ? 'This key was deleted.' : 'It does not exist.'}
        </Stored>
        {hasPast && <History past={past} now={now} />}
      </>
    );
  };
  const { value, error } = useVersion(past, past.versions[0]);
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
    const now = { key: name, value: data, revision: zxid, lease };
    return (
      <Stored space="znodes" now={now} facts={exists ? facts : null}>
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
  children: string;
}): VNode {
  const { space, now, facts } = props;
  const { key, lease } = now;
  const name = shownName(key);
  const place = href('keys', { space: space === 'keys' ? '' : space, key });
  const [draft, keep] = useDraft<Edit>(place, name);
  // An edit without changes is no draft, and ends with the panel.
  const [untouched, setUntouched] = useState<Edit | null>(null);
  const edit = draft ?? untouched;
  const change = (next: Edit | null): void => {
    keep(next && isChanged(next) ? next : null);
    setUntouched(next);
  };
  const saved = (value: string): void => {
    keep((newest) => unsavedOf(newest, value));
    setUntouched((newest) => newest && unsavedOf(newest, value));
  };
  const remove: Run = (signal) =>
    write(space, [{ key, value: null, expected: now.revision }], signal);
  const deletion = (
    <Confirm title={`Delete ${name}?`} verb="Delete" isDangerous run={remove}>
      <p>
        Programs that watch this {nounOf(space)} see the deletion.{' '}
        {space === 'keys' && lease === '0'
          ? 'You can restore it from its history, until that is compacted.'
          : 'It cannot be undone.'}
      </p>
      <Warnings of={leaseWarnings(space, 'Delete', [now])} />
      <Warnings of={entityWarnings(space, [key])} />
    </Confirm>
  );
  const { set, id = '' } = entityOf(key) ?? {};
  const entity = set ? <a href={entityHref(set, id)}>{shownText(`${id} of ${set}`)}</a> : null;
  const left = lease === '0' ? null : <TimeLeft lease={lease} />;
  return (
    <>
      <div class="card-head">
        <h2 class="mono">{name}</h2>
        {useMayWrite() && facts && !edit && (
          <div class="row">
            <Button onClick={() => change(editOf(now))}>Edit</Button>
            <Opens dialog={deletion}>Delete</Opens>
          </div>
        )}
      </div>
      {facts && (
        <Facts of={{ ...facts, Size: sizeText(now.value.length), Lease: left, Entity: entity }} />
      )}
      {edit && <ValueEditor {...{ space, now, edit, change, saved }} />}
      {!edit &&
        (facts ? <KeyValue name={key} bytes={now.value} /> : <Empty>{props.children}</Empty>)}
    </>
  );
}

function TimeLeft({ lease }: { readonly lease: string }): VNode {
  const { value } = useLive('getLease', { lease });
  return (
    <>
      {formatLeaseId(BigInt(lease))}{' '}
      <Now otherwise="may have ended">
        {value && `(${duration(value.remainingMillis)} of ${duration(value.ttlMillis)} left)`}
      </Now>
    </>
  );
}

function History({ past, now }: { past: Past; now: Pair }): VNode {
  const opened = useOpened(past.versions);
  const [rows, newest] = [opened.data, past.versions[0]?.revision];
  const summary = ({ revision, bytes, written }: Written): VNode => (
    <>
      <span>Revision {revision}</span>
      {revision === newest && bytes !== null && <Badge tone="accent">current</Badge>}
      <small>
        {bytes === null ? 'deleted' : sizeText(bytes)} · {roughly(written)}
      </small>
    </>
  );
  return (
    <>
      <h3>History</h3>
      <Accordion
        {...{ opened, rows, summary }}
        isBehind={rows[0]?.revision !== newest}
        idOf={({ revision }) => revision}
      >
        {(version, at) => <Version {...{ past, now, version }} older={rows[at + 1]} />}
      </Accordion>
      {past.hasOlder && <p class="muted">Older versions are compacted, or not listed.</p>}
    </>
  );
}

/** Shows how one version of a key differs from the version before, with a button to restore it. */
function Version(props: { past: Past; now: Pair; version: Written; older: Written | undefined }) {
  const { past, now, version, older } = props;
  const [after, before] = [useVersion(past, version), useVersion(past, older)];
  const mayRestore = useMayWrite() && version.revision !== past.versions[0]?.revision;
  // A difference from nothing would say that this version has created the key.
  const isFirstKnown = older === undefined && past.hasOlder;
  const details = ({ value, modRevision: revision, lease }: typeof absent): VNode => {
    const restore: Run = (signal) =>
      write('keys', [{ key: now.key, value, expected: now.revision }], signal);
    const hasEnded = lease !== '0' && now.revision === 0;
    const confirm = (
      <Confirm title={`Restore revision ${revision}?`} verb="Restore" run={restore}>
        <p>The old value is written as a new revision. This changes:</p>
        <KeyDifference name={now.key} before={now.value} after={value} />
        <Warnings of={entityWarnings('keys', [now.key])} />
      </Confirm>
    );
    return (
      <>
        {isFirstKnown ? (
          <KeyValue name={now.key} bytes={value} />
        ) : (
          <Answer to={before}>
            {(old) => <KeyDifference name={now.key} before={old.value} after={value} />}
          </Answer>
        )}
        {mayRestore && hasEnded && (
          <p class="note">
            This version had a lease, so it cannot be restored: the key would stay for ever.
          </p>
        )}
        {mayRestore && revision > 0 && !hasEnded && (
          <Opens dialog={confirm}>Restore this version</Opens>
        )}
      </>
    );
  };
  return <Answer to={after}>{details}</Answer>;
}
