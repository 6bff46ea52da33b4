/**
 * Edits the value of a key or a znode, and creates them.
 *
 * Invariant: a value is saved only over the value that the operator has seen in the dialog's diff.
 */

import type { VNode } from 'preact';
import { useLayoutEffect, useRef, useState } from 'preact/hooks';
import { utf8Text } from '../../base/text/byte-text.js';
import { Button, Confirm, Field, Opens } from './parts.js';
import { go } from './route.js';
import { type Pair, type Space, write } from './stored.js';
import { hexOf, isPlainText, nounOf, shown, textOf } from './text.js';
import { Difference } from './value-view.js';

/** Decodes hexadecimal digits into a string with one character per byte; null: the digits are not
 * valid. */
function fromHex(text: string): string | null {
  const digits = text.replace(/\s/g, '');
  if (digits.length % 2 !== 0 || /[^\da-f]/i.test(digits)) return null;
  return digits.replace(/../g, (pair) => String.fromCharCode(Number.parseInt(pair, 16)));
}

/** Edits a value: as text, or in hex if a text field would change its bytes. */
export function ValueEditor({ space, now, close }: { space: Space; now: Pair; close(): void }) {
  const [first] = useState(now);
  const isText = isPlainText(first.value);
  const [text, setText] = useState(() =>
    isText ? (textOf(first.value) ?? '') : hexOf(first.value),
  );
  const field = useRef<HTMLTextAreaElement>(null);
  useLayoutEffect(() => field.current?.focus(), []);
  const value = isText ? utf8Text(text) : fromHex(text);
  const save = async (): Promise<string> => {
    const line = await write(space, { key: now.key, value, expected: now.revision });
    close();
    return line;
  };
  const warning = now.revision !== first.revision && (
    <p class="note warn" role="alert">
      Someone has {now.revision === 0 ? 'deleted' : 'changed'} this {nounOf(space)} since you began
      to edit. Saving replaces their change.
    </p>
  );
  const review = (
    <Confirm title={`Save ${shown(now.key)}?`} verb="Save" run={save}>
      {warning}
      <Difference before={now.value} after={value ?? ''} />
    </Confirm>
  );
  return (
    <div class="editor">
      {warning}
      <textarea
        ref={field}
        class="mono"
        rows={14}
        spellcheck={false}
        aria-label={isText ? 'Value' : 'Value in hex'}
        aria-invalid={value === null}
        value={text}
        onInput={(event) => setText(event.currentTarget.value)}
      />
      <div class="buttons">
        <Button onClick={close}>Cancel</Button>
        <Opens class="primary" disabled={value === null} dialog={review}>
          Review changes
        </Opens>
      </div>
    </div>
  );
}

/** The dialog that creates a key or a znode. The suggested name begins with the directory of the
 * key `near`. */
export function NewKey({ space, near }: { space: Space; near: string }): VNode {
  const directory = textOf(near.slice(0, near.lastIndexOf('/') + 1));
  const [name, setName] = useState(directory || (space === 'znodes' ? '/' : ''));
  const [text, setText] = useState('');
  const create = async (): Promise<string> => {
    const key = utf8Text(name);
    const line = await write(space, { key, value: utf8Text(text), expected: 0 });
    go({ key });
    return line;
  };
  return (
    <Confirm title={`New ${nounOf(space)}`} verb="Create" isReady={name !== ''} run={create}>
      <Field label="Name" value={name} change={setName} />
      <Field label="Value" rows={8} value={text} change={setText} />
      <p class="muted">
        If it exists already, nothing is written.
        {space === 'znodes' && ' It gets the ACL of its parent.'}
      </p>
    </Confirm>
  );
}
