/**
 * Edits the value of a key or a znode, and creates them.
 *
 * Invariant: a value is saved only over the one that the operator has seen in the difference.
 */

import type { VNode } from 'preact';
import { useLayoutEffect, useRef, useState } from 'preact/hooks';
import type { Space } from '../backend/messages.js';
import { Confirm, Field } from './parts.js';
import { go } from './route.js';
import { act } from './server.js';
import { bytesOf, hexOf, isPlainText, nounOf, shown, textOf } from './text.js';
import { Difference } from './value-view.js';

/** The value of a key at its last write. Revision 0: it does not exist. */
interface Stored {
  readonly value: string;
  readonly revision: number;
}

/** The bytes that some hexadecimal digits stand for; null: they are not valid. */
function fromHex(text: string): string | null {
  const digits = text.replace(/\s/g, '');
  if (digits.length % 2 !== 0 || /[^\da-f]/i.test(digits)) return null;
  return digits.replace(/../g, (pair) => String.fromCharCode(Number.parseInt(pair, 16)));
}

/** Edits a value: as text, or in hex if a text field would change its bytes. */
export function ValueEditor(props: {
  space: Space;
  name: string;
  now: Stored;
  close: () => void;
}): VNode {
  const { space, name, now, close } = props;
  const [first] = useState(now);
  const isText = isPlainText(first.value);
  const [text, setText] = useState(() =>
    isText ? (textOf(first.value) ?? '') : hexOf(first.value),
  );
  const [replaced, setReplaced] = useState<Stored | null>(null);
  const field = useRef<HTMLTextAreaElement>(null);
  useLayoutEffect(() => field.current?.focus(), []);
  const value = isText ? bytesOf(text) : fromHex(text);
  const save = async (): Promise<string> => {
    const line = await act('write', {
      space,
      changes: [{ key: name, value, expected: replaced?.revision ?? 0 }],
    });
    close();
    return line;
  };
  const warning = (stored: Stored) =>
    stored.revision !== first.revision && (
      <p class="note warn" role="alert">
        Someone has {stored.revision === 0 ? 'deleted' : 'changed'} this {nounOf(space)} since you
        began to edit. Saving replaces their change.
      </p>
    );
  return (
    <div class="editor">
      {warning(now)}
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
        <button type="button" onClick={close}>
          Cancel
        </button>
        <button
          type="button"
          class="primary"
          disabled={value === null}
          onClick={() => setReplaced(now)}
        >
          Review changes
        </button>
      </div>
      {replaced && value !== null && (
        <Confirm
          title={`Save ${shown(name)}?`}
          verb="Save"
          run={save}
          close={() => setReplaced(null)}
        >
          {warning(replaced)}
          <Difference before={replaced.value} after={value} />
        </Confirm>
      )}
    </div>
  );
}

/** Creates a key. Its name begins with the directory of the key `near`. */
export function NewKey(props: { space: Space; near: string; close: () => void }): VNode {
  const { space, near, close } = props;
  const directory = textOf(near.slice(0, near.lastIndexOf('/') + 1));
  const [name, setName] = useState(directory || (space === 'znodes' ? '/' : ''));
  const [text, setText] = useState('');
  const create = async (): Promise<string> => {
    const key = bytesOf(name);
    const line = await act('write', {
      space,
      changes: [{ key, value: bytesOf(text), expected: 0 }],
    });
    go({ key });
    return line;
  };
  return (
    <Confirm
      title={`New ${nounOf(space)}`}
      verb="Create"
      isReady={name !== ''}
      run={create}
      close={close}
    >
      <Field label="Name" value={name} change={setName} />
      <label class="field">
        Value
        <textarea
          class="mono"
          rows={8}
          spellcheck={false}
          value={text}
          onInput={(event) => setText(event.currentTarget.value)}
        />
      </label>
      <p class="muted">
        If it exists already, nothing is written.
        {space === 'znodes' && ' It gets the ACL of its parent.'}
      </p>
    </Confirm>
  );
}
