/**
 * The view of keys and znodes: their tree or the results of a search, and one key beside it.
 */

import type { VNode } from 'preact';
import { useState } from 'preact/hooks';
import type { Space } from '../backend/messages.js';
import { BulkActions } from './bulk-actions.js';
import { KeyPanel } from './key-panel.js';
import { KeyList, type Selection } from './key-tree.js';
import { Choice, Empty, useMayWrite } from './parts.js';
import { go, useRoute } from './route.js';
import { useLive } from './server.js';
import { bytesOf, counted, nounOf, textOf } from './text.js';
import { NewKey } from './value-editor.js';

/** The view. */
export function KeysView(): VNode {
  const { key = '', q = '', space: named } = useRoute().params;
  const space: Space = named === 'znodes' ? named : 'keys';
  const cluster = useLive('cluster', {}).value;
  const mayWrite = useMayWrite();
  const [selection, select] = useState<Selection>(new Map());
  const [isAdding, setAdding] = useState(false);
  const choose = (chosen: Space): void => {
    select(new Map());
    go({ space: chosen === 'keys' ? '' : chosen, key: '' });
  };
  const hasZnodes = space === 'znodes' || (cluster?.znodes ?? 0) > 0;
  const count = space === 'keys' ? cluster?.keys : cluster?.znodes;
  return (
    <>
      <div class="headline">
        <h1>{space === 'keys' ? 'Keys' : 'Znodes'}</h1>
        <p>{counted(count ?? 0, nounOf(space))}. Changes appear as they happen.</p>
      </div>
      <div class="toolbar">
        <input
          type="search"
          aria-label="Search names and values"
          placeholder="Search names and values"
          maxLength={80}
          value={textOf(q) ?? ''}
          onInput={(event) => go({ q: bytesOf(event.currentTarget.value) }, false)}
        />
        {hasZnodes && (
          <Choice
            label="Tree"
            options={[
              ['keys', 'Keys'],
              ['znodes', 'Znodes'],
            ]}
            value={space}
            choose={choose}
          />
        )}
        <BulkActions space={space} selection={selection} clear={() => select(new Map())} />
        {mayWrite && (
          <button type="button" class="primary" onClick={() => setAdding(true)}>
            New {nounOf(space)}
          </button>
        )}
      </div>
      <div class={`split ${key === '' ? '' : 'chosen'}`}>
        <KeyList
          key={space}
          space={space}
          current={key}
          search={q}
          selection={selection}
          select={select}
        />
        {key === '' ? (
          <div class="card">
            <Empty>Choose a {nounOf(space)} to see it.</Empty>
          </div>
        ) : (
          <KeyPanel key={`${space} ${key}`} space={space} name={key} mayWrite={mayWrite} />
        )}
      </div>
      {isAdding && <NewKey space={space} near={key} close={() => setAdding(false)} />}
    </>
  );
}
