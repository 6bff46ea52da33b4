/**
 * Edits the value of a key or a znode, and creates them.
 *
 * Invariants: an edit is saved only over the version from which it began, or over the operator's
 * own save. Pasted text keeps its bytes.
 */

import type { VNode } from 'preact';
import { useLayoutEffect, useRef, useState } from 'preact/hooks';
import { utf8Text } from '../../../core/base/text/byte-text.ts';
import { Confirm, type Run } from './confirm.tsx';
import { KeyDifference } from './decoded-value.tsx';
import { mayDiscard } from './drafts.tsx';
import { entityOf } from './entity-keys.ts';
import { entityWarnings } from './lease-warnings.ts';
import { Button, Choice, Field, Opens, Problem, verbatim, Warnings } from './parts.tsx';
import { href, useRoute } from './route.ts';
import { isOwnWrite, type Pair, type Space, write } from './stored.ts';
import {
  fieldBytes,
  fieldText,
  hexOf,
  isPlainText,
  lineEndOf,
  nounOf,
  returnSign,
  shown,
  textOf,
} from './text.ts';
import { Value } from './value-view.tsx';

const formats = { text: 'Text', hex: 'Hex' };

const windowsNote = 'Lines end as on Windows, also those that you add.';
const mixedNote = `Lines end in different ways. ${returnSign} stands for a carriage return.`;

/** A value as it is typed. */
interface Typed {
  readonly format: keyof typeof formats;
  readonly text: string;
  /** What a line break of the text stands for; null: the lines end in different ways. */
  readonly lineEnd: ReturnType<typeof lineEndOf>;
}

/** An edit that is not saved yet. */
export interface Edit extends Typed {
  /** The version from which the edit began. */
  readonly base: Pair;
  /** The value of an earlier edit that another write has overtaken, to copy from. */
  readonly overtaken?: string;
}

/** Begins an edit: as text, or in hex if the value is encoded, or a text field would change it. */
export function editOf(base: Pair): Edit {
  const isText = isPlainText(base.value) && entityOf(base.key) === null;
  return { base, ...typedOf(base.value, isText ? 'text' : 'hex') };
}

/** What remains of an edit after `value` was saved; null: nothing was typed since. */
export function unsavedOf(edit: Edit, value: string): Edit | null {
  return bytesOf(edit) === value ? null : edit;
}

/** Whether an edit has anything that would be missed. */
export function isChanged(edit: Edit): boolean {
  return bytesOf(edit) !== edit.base.value || edit.overtaken !== undefined;
}

function typedOf(bytes: string, format: Typed['format']): Typed {
  const text = format === 'hex' ? hexOf(bytes) : fieldText(bytes);
  return { format, text, lineEnd: lineEndOf(bytes) };
}

/** The bytes of a typed value, one per character; null: it is not valid hex. */
function bytesOf({ format, text, lineEnd }: Typed): string | null {
  if (format === 'text') return fieldBytes(text, lineEnd);
  const digits = text.replace(/\s/g, '');
  if (digits.length % 2 !== 0 || /[^\da-f]/i.test(digits)) return null;
  return digits.replace(/../g, (pair) => String.fromCharCode(Number.parseInt(pair, 16)));
}

/**
 * The value after `inserted` was put into a text field, where it ends at `end`. The field has
 * turned its line ends into line feeds, so they are taken from the original.
 */
function withInserted(typed: Typed, inserted: string, end: number): Typed {
  const start = end - inserted.replaceAll('\r\n', '\n').length;
  if (typed.format === 'hex' || typed.text.slice(start, end) !== inserted.replace(/\r\n?/g, '\n'))
    return typed;
  const around = (text: string): string => fieldBytes(text, typed.lineEnd);
  const bytes =
    around(typed.text.slice(0, start)) + utf8Text(inserted) + around(typed.text.slice(end));
  if (bytes === bytesOf(typed)) return typed;
  return typedOf(bytes, isPlainText(bytes) ? 'text' : 'hex');
}

/** A hook that returns the handlers of a value's text field. */
function useTyping(typed: Typed, change: (typed: Typed) => void) {
  /** The text that the browser is about to insert, with its own line ends. */
  const original = useRef<string | null>(null);
  const note = (data: DataTransfer | null): void => {
    original.current = data?.getData('text/plain') ?? null;
  };
  return {
    onPaste: (event: ClipboardEvent) => note(event.clipboardData),
    onDrop: (event: DragEvent) => note(event.dataTransfer),
    onBeforeInput: ({ data, inputType }: InputEvent): void => {
      if (!/Paste|Drop/.test(inputType)) original.current = data?.includes('\r') ? data : null;
    },
    onInput: (event: Event): void => {
      const field = event.currentTarget as HTMLTextAreaElement;
      const { value: text, selectionEnd: end } = field;
      const [plain, inserted] = [{ ...typed, text }, original.current];
      const next = inserted === null ? plain : withInserted(plain, inserted, end);
      if (next.text !== text) {
        // A new text would move the cursor to its end.
        const after = text.slice(end).split('\n').length - 1;
        const signs = next.lineEnd === null && typed.lineEnd === '\r\n' ? after : 0;
        const cursor = next.text.length - (text.length - end) - signs;
        field.value = next.text;
        field.setSelectionRange(cursor, cursor);
      }
      change(next);
    },
  };
}

/** The field for a value, with the choice of text or hex. Both show the same bytes. */
function ValueField(props: { typed: Typed; rows: number; change(typed: Typed): void }): VNode {
  const { typed, rows, change } = props;
  const [refused, refuse] = useState<string | null>(null);
  const bytes = bytesOf(typed);
  const typing = useTyping(typed, change);
  const choose = (format: Typed['format']): void => {
    if (bytes === null) return;
    if (format === 'hex' || isPlainText(bytes)) change(typedOf(bytes, format));
    else refuse(bytes);
  };
  const [wrong] = /[^\da-f\s]/iu.exec(typed.text) ?? [];
  const why = wrong === undefined ? 'each byte needs two digits' : `“${wrong}” is not a digit`;
  return (
    <>
      <Choice label="Typed as" options={formats} value={typed.format} choose={choose} />
      <textarea
        class="mono"
        rows={rows}
        {...verbatim}
        aria-label={typed.format === 'text' ? 'Value' : 'Value in hex'}
        aria-invalid={bytes === null}
        value={typed.text}
        {...typing}
      />
      {typed.format === 'text' && typed.lineEnd !== '\n' && (
        <small>{typed.lineEnd ? windowsNote : mixedNote}</small>
      )}
      {bytes === null && <Problem error={{ message: `this is not valid hex: ${why}` }} />}
      {bytes !== null && bytes === refused && (
        <Problem error={{ message: 'these bytes are not plain text, so they stay in hex' }} />
      )}
    </>
  );
}

/** Edits a value. @param props.change takes null when the edit is discarded */
export function ValueEditor(props: {
  space: Space;
  now: Pair;
  edit: Edit;
  change(edit: Edit | null): void;
  saved(value: string): void;
}): VNode {
  const { space, now, change } = props;
  const isSaved = isOwnWrite(space, props.edit.base.revision, now);
  const edit = isSaved ? { ...props.edit, base: now } : props.edit;
  const { base } = edit;
  const editor = useRef<HTMLDivElement>(null);
  useLayoutEffect(() => editor.current?.querySelector('textarea')?.focus(), []);
  const value = bytesOf(edit);
  // A save whose answer never came ends the edit as well.
  useLayoutEffect(() => void (isSaved && props.saved(now.value)), [now.revision]);
  const save: Run = async (signal) => {
    const line = await write(space, [{ key: base.key, value, expected: base.revision }], signal);
    props.saved(value ?? '');
    return line;
  };
  const warnings = <Warnings of={entityWarnings(space, [base.key])} />;
  const review = (
    <Confirm title={`Save ${shown(base.key)}?`} verb="Save" run={save}>
      <KeyDifference name={base.key} before={base.value} after={value ?? ''} />
      {warnings}
    </Confirm>
  );
  const isOvertaken = now.revision !== base.revision;
  const cancel = (): void => {
    if (!isChanged(edit) || value === now.value || mayDiscard()) change(null);
  };
  return (
    <div class="editor" ref={editor}>
      {warnings}
      {isOvertaken && <Overtaken {...props} edit={edit} />}
      <ValueField typed={edit} rows={14} change={(typed) => change({ ...edit, ...typed })} />
      <div class="buttons">
        <Button onClick={cancel}>Cancel</Button>
        <Opens class="primary" disabled={value === null || isOvertaken} dialog={review}>
          Review changes
        </Opens>
      </div>
      {edit.overtaken !== undefined && (
        <>
          <h3>Your earlier edit</h3>
          <Value bytes={edit.overtaken} />
        </>
      )}
    </div>
  );
}

/** Says that a key has changed during an edit, and what the operator can do. */
function Overtaken({ space, now, edit, change }: Parameters<typeof ValueEditor>[0]): VNode {
  const it = `this ${nounOf(space)}`;
  const value = bytesOf(edit) ?? utf8Text(edit.text);
  const warning = (text: string): VNode => (
    <p class="note warn" role="alert">
      {text}
    </p>
  );
  if (now.revision === 0) {
    const how = edit.base.lease === '0' ? '' : ', or its lease has ended,';
    return warning(`Someone has deleted ${it}${how} since you began. Your edit cannot be saved.`);
  }
  if (now.value === value) return warning('The stored value is now the same as your edit.');
  return (
    <>
      {warning(`Someone has changed ${it} since you began, so your edit cannot be saved over it.`)}
      <KeyDifference name={now.key} before={edit.base.value} after={now.value} />
      <div class="buttons">
        <Button onClick={() => change({ ...editOf(now), overtaken: value })}>
          Edit their version
        </Button>
      </div>
    </>
  );
}

/** The dialog that creates a key or a znode. The suggested name begins with the directory of the
 * key `near`. */
export function NewKey({ space, near }: { space: Space; near: string }): VNode {
  const directory = textOf(near.slice(0, near.lastIndexOf('/') + 1));
  const [name, setName] = useState(directory || (space === 'znodes' ? '/' : ''));
  const [typed, setTyped] = useState(typedOf('', 'text'));
  const [params] = useState(useRoute().params);
  const [key, value] = [utf8Text(name), bytesOf(typed)];
  const create: Run = (signal) => write(space, [{ key, value, expected: 0 }], signal);
  const open = (): void => location.assign(href('keys', { ...params, key }));
  const state = { isReady: name !== '' && value !== null, hasDraft: typed.text !== '' };
  return (
    <Confirm title={`New ${nounOf(space)}`} verb="Create" run={create} after={open} {...state}>
      <Field label="Name" value={name} change={setName} />
      <Warnings of={entityWarnings(space, [key])} />
      <ValueField typed={typed} rows={8} change={setTyped} />
      <p class="muted">
        If it exists already, nothing is written.
        {space === 'znodes' && ' It gets the ACL of its parent.'}
      </p>
    </Confirm>
  );
}
