/**
 * The form for the membership policy.
 *
 * Invariant: it saves only the settings that the operator has changed, and none that someone else
 * has changed since.
 */

import type { VNode } from 'preact';
import { Confirm, type Run } from './confirm.tsx';
import { useDraft } from './drafts.tsx';
import { Answer, Button, Opens, useMayWrite } from './parts.tsx';
import { href } from './route.ts';
import { call, useLive } from './server.ts';

/** What each setting of the membership policy means, by its name. Source:
 * docs/guides/operating.md. */
const meanings: Readonly<Record<string, string>> = {
  voters: 'The maximum number of voters: 1, 3, 5 or 7',
  least: 'The minimum number of voters that changes leave',
  stabilisation: 'How long a server must be healthy before it votes',
  'dead-after': 'How long a voter must be dead, or store nothing, before a standby replaces it',
  'shrink-after': 'How long members must be dead before they are evicted without a replacement',
  'stuck-after': 'How long a learner may make no progress before it is evicted',
  'lag-entries': 'How many log entries a learner may be behind and still get a vote',
  'catching-up': 'How many learners may copy data at the same time',
  'leader-servers': 'The servers that should lead, the most wanted first: x,y or none',
  'leader-zones':
    'The zones in which the leader should be, if none of those servers can: a,b or none',
  'history-mib': 'The most space for earlier versions of keys, in MiB. Older ones are compacted',
  'container-ms': 'How long an empty container znode stays, in milliseconds',
};

/** A setting as it is typed, and its value when the typing began. */
interface Edit {
  readonly name: string;
  readonly base: string;
  readonly text: string;
}

/** The fields of the policy's settings, and the button that saves them. */
export function PolicyForm(): VNode {
  const policy = useLive('getPolicy');
  const [draft, keep] = useDraft<readonly Edit[]>(href('actions'), 'the policy');
  const edits = draft ?? [];
  const mayWrite = useMayWrite();
  const editOf = (name: string) => edits.find((one) => one.name === name);
  const type = (name: string, value: string, text: string): void => {
    const base = editOf(name)?.base ?? value;
    const all = edits.filter((one) => one.name !== name);
    if (text !== base) all.push({ name, base, text });
    keep(all.length > 0 ? all : null);
  };
  const changed = edits.filter(({ base, text }) => text.trim() !== base);
  const saved = (): void =>
    keep((newest) => {
      const left = newest.flatMap((edit) => {
        const sent = changed.find(({ name }) => name === edit.name)?.text;
        return sent === edit.text ? [] : { ...edit, base: sent?.trim() ?? edit.base };
      });
      return left.length > 0 ? left : null;
    });
  const field = ({ name, value }: { name: string; value: string }): VNode => (
    <label key={name}>
      <span>
        <span class="mono">{name}</span>
        <small>{meanings[name]}</small>
      </span>
      <input
        class="mono"
        disabled={!mayWrite}
        placeholder="default"
        value={editOf(name)?.text ?? value}
        onInput={(event) => type(name, value, event.currentTarget.value)}
      />
    </label>
  );
  return (
    <>
      <Answer to={policy}>
        {({ settings }) => <div class="settings">{settings.map(field)}</div>}
      </Answer>
      <Overtaken edits={changed} />
      <div class="buttons">
        {draft && <Button onClick={() => keep(null)}>Discard</Button>}
        <Opens disabled={changed.length === 0} dialog={<Change edits={changed} done={saved} />}>
          Change the policy…
        </Opens>
      </div>
    </>
  );
}

/** The settings that someone else has changed since they were edited here, with their new values. */
function useOvertaken(edits: readonly Edit[]) {
  const settings = useLive('getPolicy').value?.settings ?? [];
  return settings.filter(({ name, value, from }) => {
    return from !== 'ignored' && edits.some((one) => one.name === name && one.base !== value);
  });
}

function Overtaken({ edits }: { readonly edits: readonly Edit[] }): VNode | null {
  const texts = useOvertaken(edits).map(({ name, value }) => `${name} is ${value}`);
  if (texts.length === 0) return null;
  return (
    <p class="note warn" role="alert">
      The policy has changed since you began: {texts.join(', ')}. Discard your edit, and begin
      again.
    </p>
  );
}

function Change({ edits, done }: { edits: readonly Edit[]; done(): void }): VNode {
  const wanted = ({ text }: Edit): string => text.trim() || 'default';
  const save: Run = async (signal) => {
    const text = edits.map((edit) => `${edit.name}=${wanted(edit)}`).join(' ');
    const { message } = await call('setPolicy', { text }, signal);
    done();
    return message;
  };
  const isReady = useOvertaken(edits).length === 0;
  return (
    <Confirm title="Change the policy?" verb="Change" isReady={isReady} run={save}>
      {edits.map((edit) => (
        <p key={edit.name}>
          <code>{edit.name}</code> changes from <strong>{edit.base}</strong> to{' '}
          <strong>{wanted(edit)}</strong>.<small>{meanings[edit.name]}</small>
        </p>
      ))}
      <p>
        The policy applies to all servers at once. The leader may promote, demote or evict members
        right away. A smaller history deletes old versions of keys for good.
      </p>
      <Overtaken edits={edits} />
    </Confirm>
  );
}
