/**
 * The small components that several views share.
 */

import type { ComponentChildren, VNode } from 'preact';
import { useId, useLayoutEffect, useRef, useState } from 'preact/hooks';
import type { Failure } from '../backend/messages.js';
import { href } from './route.js';
import { type Live, Shown, useLive } from './server.js';
import { sentence, shown } from './text.js';

/** What a colour says. */
export type Tone = 'good' | 'warn' | 'bad' | 'plain' | 'accent';

interface Parent {
  readonly children?: ComponentChildren;
}

/** The result of the last action. */
export const notice = new Shown<{ readonly text: string } | null>(null);

/** Whether this console may change anything. */
export function useMayWrite(): boolean {
  return useLive('cluster', {}).value?.mayWrite === true;
}

/** Explains why the buttons of a view are disabled. */
export function ReadOnlyNote(): VNode {
  return (
    <p class="note">
      This console is read-only. To allow changes, start the server with{' '}
      <code>--console write</code>.
    </p>
  );
}

/** A word for a state. */
export function Badge({ tone = 'plain', children }: Parent & { readonly tone?: Tone }): VNode {
  return <span class={`badge ${tone}`}>{children}</span>;
}

/** A part of a view, with its title and its controls. */
export function Card(
  props: Parent & { readonly title: string; readonly aside?: ComponentChildren },
) {
  return (
    <section class="card">
      <div class="card-head">
        <h2>{props.title}</h2>
        {props.aside}
      </div>
      {props.children}
    </section>
  );
}

/** Stands in for a list without rows. */
export function Empty({ children }: Parent): VNode {
  return <p class="empty">{children}</p>;
}

/** An error. */
export function Problem({ error }: { readonly error: Pick<Failure, 'message'> }): VNode {
  return (
    <p class="note bad" role="alert">
      {sentence(error.message)}
    </p>
  );
}

/** Shows an answer when it has arrived, or its error. */
export function Answer<T>({
  to,
  children,
}: {
  to: Live<T>;
  children: (value: T) => ComponentChildren;
}) {
  if (to.error !== undefined) return <Problem error={to.error} />;
  return to.value === undefined ? <p class="empty late">Loading…</p> : children(to.value);
}

/** A table that scrolls sideways on a narrow screen. Headings that end in `>` are for numbers. */
export function Table(
  props: Parent & { readonly label: string; readonly heads: readonly string[] },
) {
  return (
    // biome-ignore lint/a11y/noNoninteractiveTabindex: the keyboard must be able to scroll it
    <section class="scroll" tabIndex={0} aria-label={props.label}>
      <table>
        <thead>
          <tr>
            {props.heads.map((head) => (
              <th key={head} scope="col" class={head.endsWith('>') ? 'number' : ''}>
                {head.replace(/>$/, '')}
              </th>
            ))}
          </tr>
        </thead>
        <tbody>{props.children}</tbody>
      </table>
    </section>
  );
}

/** Labels with their values. */
export function Facts({ of }: { readonly of: readonly (readonly [string, ComponentChildren])[] }) {
  return (
    <dl class="facts">
      {of.map(([label, value]) => (
        <div key={label}>
          <dt>{label}</dt>
          <dd>{value}</dd>
        </div>
      ))}
    </dl>
  );
}

/** A choice among a few options, each with its value and its label. */
export function Choice<T extends string>(props: {
  readonly label: string;
  readonly options: readonly (readonly [T, string])[];
  readonly value: T;
  readonly choose: (value: T) => void;
}): VNode {
  return (
    <fieldset class="choice" aria-label={props.label}>
      {props.options.map(([value, label]) => (
        <button
          key={value}
          type="button"
          aria-pressed={value === props.value}
          onClick={() => props.choose(value)}
        >
          {label}
        </button>
      ))}
    </fieldset>
  );
}

/** A link to a key. */
export function KeyLink({ to }: { readonly to: string }): VNode {
  return (
    <a class="mono" href={href('keys', { key: to })}>
      {shown(to)}
    </a>
  );
}

/** What a dialog asks for. */
interface ConfirmProps extends Parent {
  readonly title: string;
  /** The label of the button that does it. */
  readonly verb: string;
  readonly isDangerous?: boolean;
  /** @default true */
  readonly isReady?: boolean;
  /** Does it. Resolves with a line about the result, or rejects with a `Failure`. */
  readonly run: () => Promise<string>;
  readonly close: () => void;
}

/** Explains an action, and runs it when the operator agrees. It stays open after an error. */
export function Confirm(props: ConfirmProps): VNode {
  const dialog = useRef<HTMLDialogElement>(null);
  const id = useId();
  const [state, setState] = useState<Failure | 'busy' | null>(null);
  useLayoutEffect(() => dialog.current?.showModal(), []);
  const isBusy = state === 'busy';
  const submit = (event: Event): void => {
    event.preventDefault();
    if (isBusy || props.isReady === false) return;
    setState('busy');
    props.run().then((text) => {
      notice.set({ text: sentence(text) });
      dialog.current?.close();
      props.close();
    }, setState);
  };
  const cancel = (event: Event): void => {
    if (isBusy) event.preventDefault();
  };
  return (
    <dialog ref={dialog} aria-labelledby={id} onClose={props.close} onCancel={cancel}>
      <form onSubmit={submit}>
        <h2 id={id}>{props.title}</h2>
        {props.children}
        {state !== null && !isBusy && <Problem error={state} />}
        <div class="buttons">
          <button type="button" disabled={isBusy} onClick={() => dialog.current?.close()}>
            Cancel
          </button>
          <button
            type="submit"
            class={props.isDangerous ? 'danger' : 'primary'}
            disabled={isBusy || props.isReady === false}
          >
            {isBusy ? 'Working…' : props.verb}
          </button>
        </div>
      </form>
    </dialog>
  );
}

/** A text field with its label. */
export function Field(props: {
  readonly label: string;
  readonly value: string;
  readonly change: (value: string) => void;
}): VNode {
  return (
    <label class="field">
      {props.label}
      <input
        class="mono"
        spellcheck={false}
        autocapitalize="off"
        value={props.value}
        onInput={(event) => props.change(event.currentTarget.value)}
      />
    </label>
  );
}

/** Has the browser save a file. */
export function download(url: string, name = ''): void {
  Object.assign(document.createElement('a'), { href: url, download: name }).click();
}
