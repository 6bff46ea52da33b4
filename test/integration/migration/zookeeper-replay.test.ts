/**
 * ZooKeeper's transactions give one result, whichever of them a snapshot already had. With the real
 * ZooKeeper (zookeeper.long.test.ts), timing decides what a snapshot has.
 */

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { JuteWriter } from '../../../src/addons/zookeeper/front/jute.ts';
import { opCode } from '../../../src/addons/zookeeper/front/requests.ts';
import {
  readerOf,
  type StoredState,
} from '../../../src/addons/zookeeper/migrate/zookeeper-files.ts';
import { StoredNodes } from '../../../src/addons/zookeeper/migrate/zookeeper-nodes.ts';
import { Replay } from '../../../src/addons/zookeeper/migrate/zookeeper-replay.ts';
import { Rows } from '../../../src/service/state/rows/rows.ts';

interface Transaction {
  readonly code: number;
  readonly bytes: Uint8Array;
}

function create(path: string, data: string): Transaction {
  const out = new JuteWriter(1024);
  out.string(path);
  out.string(data);
  // No ACL, not ephemeral, and the first child of its parent.
  out.int(0);
  out.boolean(false);
  out.int(1);
  return { code: opCode.create, bytes: out.take() };
}

function setData(path: string, data: string, version: number): Transaction {
  const out = new JuteWriter(1024);
  out.string(path);
  out.string(data);
  out.int(version);
  return { code: opCode.setData, bytes: out.take() };
}

function replay(state: StoredState, transactions: readonly Transaction[]): StoredState {
  const replayer = new Replay(state);
  for (const [at, { code, bytes }] of transactions.entries()) {
    replayer.apply({ session: 1, zxid: at + 1, timeMillis: at, code }, readerOf(bytes));
  }
  return state;
}

test('a log gives the same nodes, even if the snapshot is ahead of its end', () => {
  const empty = (): StoredState => ({ sessions: new Map(), nodes: new StoredNodes(new Rows()) });
  const all = [create('/a', 'first'), create('/a/b', 'child'), setData('/a', 'second', 1)];
  for (let logged = 2; logged <= all.length; logged++) {
    const log = all.slice(0, logged);
    const nodes = [...replay(empty(), log).nodes.entries()];
    assert.is(nodes.length, 2);
    for (let saved = 1; saved <= all.length; saved++) {
      const snapshot = replay(empty(), all.slice(0, saved));
      const replayed = [...replay(snapshot, log).nodes.entries()];
      assert.equal(replayed, nodes, `${saved} saved, ${logged} logged`);
    }
  }
});

test('the end of a session may have a list of its nodes, a digest, both or neither', () => {
  const [list, digest] = ['00000001000000042f616263', '000000027f00000000000001'];
  for (const hex of [list, digest, list + digest, '']) {
    const state = { sessions: new Map([[1, 5000]]), nodes: new StoredNodes(new Rows()) };
    replay(state, [
      create('/abc', ''),
      { code: opCode.closeSession, bytes: Buffer.from(hex, 'hex') },
    ]);
    assert.is(state.sessions.size, 0);
    assert.is([...state.nodes.entries()].length, hex.startsWith(list) ? 0 : 1);
  }
});

test.run();
