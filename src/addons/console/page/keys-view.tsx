/**
 * The view of keys and znodes: their tree or the results of a search, and one key beside it.
 */

import type { VNode } from 'preact';
import { useLayoutEffect, useState } from 'preact/hooks';
import { BulkActions } from './bulk-actions.tsx';
import { KeyPanel, ZnodePanel } from './key-panel.tsx';
import { KeyList, type Selection } from './key-tree.tsx';
import { Choice, Headline, Opens, SearchField, Split } from './parts.tsx';
import { go, useRoute } from './route.ts';
import { useLive } from './server.ts';
import type { Space } from './stored.ts';
import { counted, nounOf } from './text.ts';
import { NewKey } from './value-editor.tsx';

const titles = { keys: 'Keys', znodes: 'Znodes' };

/** The console's view of keys and znodes: the tree or a search, and the panel of the chosen key. */
export function KeysView(): VNode {
  const { key = '', q = '', space: named } = useRoute().params;
  const space: Space = named === 'znodes' ? named : 'keys';
  const cluster = useLive('getOverview').value;
  const [selection, select] = useState<Selection>(new Map());
  const [round, setRound] = useState(0);
  const clear = (): void => {
    select(new Map());
    setRound((last) => last + 1);
  };
  useLayoutEffect(() => select(new Map()), [space, q]);
  const choose = (chosen: Space): void => {
    go({ space: chosen === 'keys' ? '' : chosen, key: '' });
  };
  const hasZnodes = space === 'znodes' || (cluster?.znodes ?? 0) > 0;
  const list = (
    <KeyList key={space} current={key} search={q} {...{ space, round, selection, select }} />
  );
  const [noun, Panel] = [nounOf(space), space === 'keys' ? KeyPanel : ZnodePanel];
  return (
    <>
      <Headline title={titles[space]}>
        {cluster && `${counted(cluster[space], noun)}.`} Changes appear as they happen.
      </Headline>
      <div class="toolbar">
        <SearchField label="Search names and values" />
        {hasZnodes && <Choice label="Tree" options={titles} value={space} choose={choose} />}
        <BulkActions space={space} selection={selection} clear={clear} />
        {cluster?.mayWrite && (
          <Opens class="primary" dialog={<NewKey space={space} near={key} />}>
            New {noun}
          </Opens>
        )}
      </div>
      <Split noun={noun} list={list} none={{ key: '' }}>
        {key !== '' && <Panel key={key} name={key} />}
      </Split>
    </>
  );
}
