/**
 * Asks before an action, runs it, and reports its result.
 *
 * Invariants: an action can be cancelled while it runs, and its result is shown. If its dialog was
 * closed, a notice takes over both. A dialog in which the operator has typed ends only with its
 * success, with the operator's consent, or with the sign-out.
 */

import type { ComponentChildren, VNode } from 'preact';
import { useEffect, useId, useLayoutEffect, useRef, useState } from 'preact/hooks';
import { mayDiscard, useLeaveWarning } from './drafts.tsx';
import { Button, dialog, LastKnown, Problem } from './parts.tsx';
import { useRoute } from './route.ts';
import { type Failure, needed, Shown, useShown } from './server.ts';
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
  /** Whether the dialog has input that is hard to type again, so that even Cancel asks first.
   * @default false */
  readonly hasDraft?: boolean;
  readonly run: Run;
  /** Changes the view after a success. It is not called if the dialog was closed before, because
   * the operator has then gone on to something else. */
  readonly after?: () => void;
  readonly children?: ComponentChildren;
}

/** A dialog that explains an action, and runs the action when the operator agrees. The dialog stays
 * open after an error. Cancel stops the action. If the dialog is closed in another way, the action
 * goes on. */
export function Confirm(props: ConfirmProps): VNode {
  const id = useId();
  const [notice, setNotice] = useState<Notice | null>(null);
  const [hasInput, setHasInput] = useState(false);
  const element = useModal(hasInput);
  /** What `submit` needs to know after the dialog is gone. */
  const [own] = useState({ isOpen: true, notice });
  const isBusy = notice?.state === 'running';
  useLeaveWarning(isBusy || hasInput);
  useLayoutEffect(
    () => () => {
      own.isOpen = false;
      if (own.notice?.state === 'running') notify(own, own.notice);
    },
    [],
  );
  const end = (): void => {
    own.isOpen = false;
    element.current?.close();
    dialog.set(null);
  };
  const show = (next: Notice): void => {
    own.notice = next;
    // The event of a closed dialog comes later, and its error would go with it.
    const isSeen = own.isOpen && (element.current?.open || hasInput);
    if (isSeen && next.state !== 'done') return setNotice(next);
    notify(own, next);
    if (!isSeen) return;
    end();
    props.after?.();
  };
  const submit = (event: Event): void => {
    event.preventDefault();
    if (isBusy || props.isReady === false) return;
    const [{ title }, stop] = [props, new AbortController()];
    const progressed = (text: string): void => show({ title, text, state: 'running', stop });
    progressed('Waiting for the server…');
    props.run(stop.signal, progressed).then(
      (line) => show({ text: sentence(line), state: 'done' }),
      ({ message }: Failure) => show({ title, text: sentence(message), state: 'failed' }),
    );
  };
  const cancel = (): void => {
    notice?.stop?.abort();
    if (isBusy ? !hasInput : !props.hasDraft || mayDiscard()) end();
  };
  // A page cannot always prevent Escape or a phone's Back from closing a dialog, so it reopens it.
  const closed = (): void => {
    if (!own.isOpen || needed.value !== null || element.current?.open) return;
    if (!hasInput || mayDiscard()) end();
    else element.current?.showModal();
  };
  const typed = ({ target }: Event): void => {
    if ((target as Element).matches(textFields)) setHasInput(true);
  };
  return (
    <dialog ref={element} aria-labelledby={id} onClose={closed}>
      <form onSubmit={submit} onInput={typed} onKeyDown={moveOnEnter}>
        <h2 id={id}>{props.title}</h2>
        <LastKnown />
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

const textFields = 'input:not([type=checkbox]), textarea';

/** A hook that opens a dialog. The dialog ends when the operator leaves the view, or must sign in
 * again. One with input stays instead, and is only hidden during the sign-in. */
function useModal(hasInput: boolean) {
  const element = useRef<HTMLDialogElement>(null);
  const [{ view }, isAdmitted] = [useRoute(), useShown(needed) === null];
  const [home] = useState(view);
  useLayoutEffect(() => {
    if (!hasInput && (view !== home || !isAdmitted)) dialog.set(null);
    else if (isAdmitted) element.current?.showModal();
    else element.current?.close();
  }, [view, isAdmitted]);
  return element;
}

/** Makes Enter go to the next text field, so that only Enter in the last one submits the form. */
function moveOnEnter(event: KeyboardEvent): void {
  const { key, target, currentTarget, isComposing } = event;
  if (key !== 'Enter' || isComposing || !(target instanceof HTMLInputElement)) return;
  const fields = [...(currentTarget as Element).querySelectorAll<HTMLElement>(textFields)];
  const next = fields.includes(target) ? fields[fields.indexOf(target) + 1] : undefined;
  if (next === undefined) return;
  event.preventDefault();
  next.focus();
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
