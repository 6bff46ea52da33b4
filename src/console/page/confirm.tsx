/**
 * Asks before an action, runs it, and reports its result.
 *
 * Invariant: an action can be cancelled while it runs, and its result is shown. If its dialog was
 * closed, a notice takes over both.
 */

import type { ComponentChildren, VNode } from 'preact';
import { useEffect, useId, useLayoutEffect, useRef, useState } from 'preact/hooks';
import { mayDiscard, useLeaveWarning } from './drafts.tsx';
import { Button, dialog, Problem } from './parts.tsx';
import { type Failure, Shown, useShown } from './server.ts';
import { sentence } from './text.ts';

/** Runs an action. Resolves with a line about the result, or rejects with a `Failure`.
 * @param progressed takes a line about how far the action is */
export type Run = (signal: AbortSignal, progressed: (line: string) => void) => Promise<string>;

/** An action that runs, or the result of one. */
interface Notice {
  readonly text: string;
  readonly state: 'running' | 'done' | 'failed';
  /** The title of the action's dialog. */
  readonly title?: string;
  readonly stop?: AbortController;
}

/** How long the notice of a success stays, milliseconds. That of a failure stays until it is
 * dismissed. */
const doneMillis = 8000;

/** The notices at the bottom of the page, each by an object that stands for its action. */
const notices = new Shown<ReadonlyMap<object, Notice>>(new Map());

/** Shows, replaces or removes the notice about an action. */
export function notify(id: object, notice: Notice | null): void {
  const all = new Map(notices.value);
  if (notice === null) all.delete(id);
  else all.set(id, notice);
  notices.set(all);
  if (notice?.state === 'done') setTimeout(() => notify(id, null), doneMillis);
}

/** Cancels the actions whose dialogs are closed, and removes all notices. */
export function dropNotices(): void {
  for (const { stop } of notices.value.values()) stop?.abort();
  notices.set(new Map());
}

/** Shows the notices. */
export function Notices(): VNode {
  const all = [...useShown(notices)];
  useLeaveWarning(all.some(([, { state }]) => state === 'running'));
  return (
    <output class="notice">
      {all.map(([id, { text, state, title, stop }]) => (
        <span key={id} class={state}>
          {title && state !== 'done' && <strong>{title}</strong>}
          {text}
          {state === 'running' && <Button onClick={() => stop?.abort()}>Stop</Button>}
          {state === 'failed' && <Button onClick={() => notify(id, null)}>Dismiss</Button>}
        </span>
      ))}
    </output>
  );
}

/** The action that a confirmation dialog asks the operator to agree to. */
interface ConfirmProps {
  readonly title: string;
  /** The label of the button that runs the action. */
  readonly verb: string;
  readonly isDangerous?: boolean;
  /** Whether the action can run yet. If false, its button is disabled. @default true */
  readonly isReady?: boolean;
  /** Whether the dialog has input that is hard to type again. @default false */
  readonly hasDraft?: boolean;
  readonly run: Run;
  readonly children?: ComponentChildren;
}

/** A dialog that explains an action, and runs the action when the operator agrees. The dialog stays
 * open after an error. Cancel stops the action. If the dialog is closed in another way, the action
 * goes on. */
export function Confirm(props: ConfirmProps): VNode {
  const element = useRef<HTMLDialogElement>(null);
  const id = useId();
  const [notice, setNotice] = useState<Notice | null>(null);
  /** What `submit` needs to know after the dialog is gone. */
  const [own] = useState({ isOpen: true, notice });
  const isBusy = notice?.state === 'running';
  useLeaveWarning(isBusy || props.hasDraft === true);
  useLayoutEffect(() => {
    element.current?.showModal();
    return () => {
      own.isOpen = false;
      if (own.notice?.state === 'running') notify(own, own.notice);
    };
  }, []);
  const show = (next: Notice): void => {
    own.notice = next;
    if (own.isOpen && next.state !== 'done') return setNotice(next);
    notify(own, next);
    element.current?.close();
  };
  const submit = (event: Event): void => {
    event.preventDefault();
    if (isBusy || props.isReady === false) return;
    const [{ title }, stop] = [props, new AbortController()];
    const progressed = (text: string): void => show({ title, text, state: 'running', stop });
    const failed = ({ message }: Failure): void => {
      const result = { title, text: sentence(message), state: 'failed' } as const;
      own.isOpen &&= element.current?.open === true;
      show(result);
    };
    progressed('Waiting for the server…');
    props
      .run(stop.signal, progressed)
      .then((line) => show({ text: sentence(line), state: 'done' }), failed);
  };
  const mayClose = (): boolean => isBusy || !props.hasDraft || mayDiscard();
  const cancel = (): void => {
    if (!mayClose()) return;
    element.current?.close();
    notice?.stop?.abort();
  };
  return (
    <dialog
      ref={element}
      aria-labelledby={id}
      onClose={() => dialog.set(null)}
      onCancel={(event) => mayClose() || event.preventDefault()}
    >
      <form onSubmit={submit}>
        <h2 id={id}>{props.title}</h2>
        {props.children}
        {isBusy && <Progress text={notice.text} />}
        {notice?.state === 'failed' && <Problem error={{ message: notice.text }} />}
        <div class="buttons">
          <Button onClick={cancel}>Cancel</Button>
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

/** Shows how far an action is, and for how long it has run. */
function Progress({ text }: { readonly text: string }): VNode {
  const [seconds, setSeconds] = useState(0);
  useEffect(() => {
    const timer = setInterval(() => setSeconds((last) => last + 1), 1000);
    return () => clearInterval(timer);
  }, []);
  return (
    <p class="muted late">
      {text} {seconds > 0 && `(${seconds} s)`}
    </p>
  );
}
