/**
 * Shows the values of keys. Those of entities are MessagePack, in which 52 is the byte of "4", so
 * they are shown as the library decodes them.
 */

import type { VNode } from 'preact';
import { useEffect, useState } from 'preact/hooks';
import { textBytes, utf8Text } from '../../../core/base/text/byte-text.ts';
import { entityOf } from './entity-keys.ts';
import { Answer } from './parts.tsx';
import { call, type Live } from './server.ts';
import { Difference, Value } from './value-view.tsx';

/** A hook that has the server decode values. Null stands for bytes that it cannot decode. */
function useDecoded(...values: readonly string[]): Live<readonly (string | null)[]> {
  const [decoded, setDecoded] = useState<Live<readonly (string | null)[]>>({});
  useEffect(() => {
    const stop = new AbortController();
    const decode = async (bytes: string) => {
      if (bytes === '') return '';
      const { text } = await call('getDecoded', { value: textBytes(bytes) }, stop.signal);
      return text && utf8Text(text);
    };
    Promise.all(values.map(decode)).then(
      (value) => setDecoded({ value }),
      (error) => stop.signal.aborted || setDecoded({ error }),
    );
    return () => stop.abort();
  }, values);
  return decoded;
}

/** Shows the value of a key. */
export function KeyValue({ name, bytes }: { name: string; bytes: string }): VNode {
  return entityOf(name) ? <EntityValue bytes={bytes} /> : <Value bytes={bytes} />;
}

function EntityValue({ bytes }: { readonly bytes: string }): VNode {
  const { value: [text] = [], error } = useDecoded(bytes);
  if (text === undefined && !error) return <p class="empty late">Loading…</p>;
  return (
    <>
      {text == null && (
        <p class="note warn">This value is not decoded: {error?.message ?? damaged}.</p>
      )}
      <Value bytes={bytes} decoded={text ?? null} />
    </>
  );
}

const damaged = 'the library cannot read these bytes';

/** Shows how two values of a key differ. */
export function KeyDifference(props: { name: string; before: string; after: string }): VNode {
  return entityOf(props.name) ? <EntityDifference {...props} /> : <Difference {...props} />;
}

function EntityDifference(raw: { readonly before: string; readonly after: string }): VNode {
  const unreadable = `(${damaged})`;
  return (
    <Answer to={useDecoded(raw.before, raw.after)}>
      {([before, after]) =>
        before === after ? (
          <Difference {...raw} />
        ) : (
          <Difference before={before ?? unreadable} after={after ?? unreadable} />
        )
      }
    </Answer>
  );
}
