/**
 * The form for the membership policy.
 *
 * Invariant: it saves only the settings that the operator has changed, and none that someone else
 * has changed since. Each field sets only its own setting.
 */

import type { VNode } from 'preact';
import { useLayoutEffect } from 'preact/hooks';
import { formatPolicy, parsePolicy } from '../../../core/cluster/membership/planner/policy.ts';
import { Confirm, type Run } from './confirm.tsx';
import { useDraft } from './drafts.tsx';
import { Answer, Button, Opens, Problem, useMayWrite, verbatim } from './parts.tsx';
import { href } from './route.ts';
import { call, type ResponseOf, useLive } from './server.ts';

/** What each setting of the membership policy means, by its name. Source:
 * docs/reference/configuration.md. */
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

type Setting = ResponseOf<'getPolicy'>['settings'][number];

/** A setting as it is typed, and its value when the typing began. */
interface Edit {
  readonly name: string;
  readonly base: string;
  readonly text: string;
  /** The values that were sent since. Each may arrive late, and is no change by someone else. */
  readonly sent: readonly string[];
}

/** What a field asks for, written as the cluster writes it, or else why it is invalid. */
function wantedBy({ name, text }: Edit): { value: string; error?: string } {
  const value = text.trim().replace(/\s*,\s*/g, ',') || 'default';
  if (value === 'default') return { value };
  const parsed = parsePolicy([`${name}=${value}`]);
  if (!parsed.ok) return { value, error: parsed.errors.join('; ') };
  return {
    value: formatPolicy(parsed.entry)
      .join()
      .slice(name.length + 1),
  };
}

function isSetTo({ value, from }: Setting, wanted: string): boolean {
  return wanted === 'default' ? from === 'default' : value === wanted;
}

/** The edits as they stand now: after the operator's own save, an edit goes on from its value. */
function rebased(edits: readonly Edit[], settings: readonly Setting[]): readonly Edit[] {
  return edits.flatMap((edit) => {
    const now = settings.find(({ name }) => name === edit.name);
    if (!now || !edit.sent.some((value) => isSetTo(now, value))) return edit;
    const isDone = edit.sent.at(-1) === wantedBy(edit).value && isSetTo(now, wantedBy(edit).value);
    return isDone ? [] : { ...edit, base: now.value };
  });
}

function useSettings(): readonly Setting[] {
  return useLive('getPolicy').value?.settings ?? [];
}

/** The fields of the policy's settings, and the button that saves them. */
export function PolicyForm(): VNode {
  const [policy, settings] = [useLive('getPolicy'), useSettings()];
  const [draft, keep] = useDraft<readonly Edit[]>(href('actions'), 'the policy');
  const edits = rebased(draft ?? [], settings);
  const keepAll = (all: readonly Edit[]): void => keep(all.length > 0 ? all : null);
  useLayoutEffect(() => keepAll(edits), [policy]);
  const mayWrite = useMayWrite();
  const editOf = (name: string) => edits.find((one) => one.name === name);
  const type = (name: string, value: string, text: string): void => {
    const { base, sent } = editOf(name) ?? { base: value, sent: [] };
    const all = edits.filter((one) => one.name !== name);
    keepAll(text === base && sent.length === 0 ? all : [...all, { name, base, text, sent }]);
  };
  const changed = edits.filter(({ base, text }) => text.trim() !== base);
  const errors = changed.flatMap((edit) => wantedBy(edit).error ?? []);
  const sending = (): void =>
    keep((newest) =>
      newest.map((edit) => {
        const going = changed.find(({ name }) => name === edit.name);
        return going ? { ...edit, sent: [...edit.sent, wantedBy(going).value] } : edit;
      }),
    );
  // The form may be out of sight when the answer comes, and its draft must end then too.
  const saved = (): void =>
    keep((newest) => {
      const left = newest.filter(
        (edit) => !changed.some(({ name, text }) => name === edit.name && text === edit.text),
      );
      return left.length > 0 ? left : null;
    });
  const field = ({ name, value }: Setting): VNode => (
    <label key={name}>
      <span>
        <span class="mono">{name}</span>
        <small>{meanings[name]}</small>
      </span>
      <input
        class="mono"
        {...verbatim}
        disabled={!mayWrite}
        placeholder="default"
        value={editOf(name)?.text ?? value}
        onInput={(event) => type(name, value, event.currentTarget.value)}
      />
    </label>
  );
  return (
    <>
      <Answer to={policy}>{() => <div class="settings">{settings.map(field)}</div>}</Answer>
      {errors.map((message) => (
        <Problem key={message} error={{ message }} />
      ))}
      <Overtaken edits={changed} />
      <div class="buttons">
        {edits.length > 0 && <Button onClick={() => keep(null)}>Discard</Button>}
        <Opens
          disabled={changed.length === 0 || errors.length > 0}
          dialog={<Change edits={changed} sending={sending} saved={saved} />}
        >
          Change the policy…
        </Opens>
      </div>
    </>
  );
}

/** The settings that someone else has changed since they were edited here, with their new
 * values. */
function useOvertaken(edits: readonly Edit[]) {
  return useSettings().filter((now) => {
    const edit = edits.find(({ name }) => name === now.name);
    if (edit === undefined || now.from === 'ignored' || now.value === edit.base) return false;
    return ![...edit.sent, wantedBy(edit).value].some((value) => isSetTo(now, value));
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

function Change(props: { edits: readonly Edit[]; sending(): void; saved(): void }): VNode {
  const { edits } = props;
  const save: Run = async (signal) => {
    const text = edits.map((edit) => `${edit.name}=${wantedBy(edit).value}`).join(' ');
    props.sending();
    const { message } = await call('setPolicy', { text }, signal);
    props.saved();
    return message;
  };
  const isReady = useOvertaken(edits).length === 0;
  return (
    <Confirm title="Change the policy?" verb="Change" isReady={isReady} run={save}>
      {edits.map((edit) => (
        <p key={edit.name}>
          <code>{edit.name}</code> changes from <strong>{edit.base}</strong> to{' '}
          <strong>{wantedBy(edit).value}</strong>.<small>{meanings[edit.name]}</small>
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
