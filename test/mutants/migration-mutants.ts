/**
 * Mutants of the migration from etcd and ZooKeeper. Most of their killers need these programs
 * (`bin/install-tools.sh etcd zookeeper`).
 */

import type { Mutant } from './mutant.js';

const restored = {
  file: 'migration/from-etcd.test.ts',
  test: 'keys, history and leases are those',
};
const moved = { file: 'migration/zookeeper.test.ts', test: 'nodes and sessions move' };
const mirrorTest = 'migration/mirror.test.ts';

/** Rules of the migration, each broken. */
export const migrationMutants: readonly Mutant[] = [
  {
    name: 'imported-log-with-a-gap',
    traps: [],
    file: 'src/admin/zookeeper/zookeeper-import.ts',
    from: 'zxid !== last + 1 && !beginsEpoch',
    to: 'false',
    killer: moved,
    why: 'the writes in a missing file are lost, and nobody is told',
  },
  {
    name: 'imported-create-keeps-a-newer-node',
    traps: [],
    file: 'src/admin/zookeeper/zookeeper-replay.ts',
    from: 'const ofParent = { creates: reader.int(), pzxid: zxid };',
    to: 'const ofParent = { creates: reader.int(), pzxid: zxid };\n    if (nodes.get(path)) return;',
    killer: { file: 'migration/zookeeper-replay.test.ts', test: 'a log gives the same nodes' },
    why: 'the result depends on what the snapshot happened to contain',
  },
  {
    name: 'znode-fence-ignores-the-czxid',
    traps: [],
    file: 'src/machine/znodes/znodes.ts',
    from: '?.czxid === czxid) return null;',
    to: ') return null;',
    killer: { file: 'cli/zk.test.ts', test: 'a znode fences appends' },
    why: 'a former holder of a lock can append while the next one holds it',
  },
  {
    name: 'history-begins-with-two-changes-of-a-key',
    traps: [],
    file: 'src/machine/keys/key-values.ts',
    from: 'old?.modRevision === modRevision ? modRevision + 1 : modRevision',
    to: 'modRevision',
    killer: { file: 'machine/importing.test.ts', test: 'a missing version within a revision' },
    why: 'a watch begins with changes that do not follow from each other',
  },
  {
    name: 'migrated-watch-from-a-lost-revision',
    traps: [],
    file: 'src/replica/watches/key-watches.ts',
    from: "if (error !== null && watch.state === 'queued') watch.owner.lost(watch, error);",
    to: '',
    killer: restored,
    why: 'a cache keeps keys that etcd got after the snapshot',
  },
  {
    name: 'migrated-deletion-at-the-compaction-missed',
    traps: [],
    file: 'src/cli/mirror/mirror.ts',
    from: 'this.#source.watch(this.#applied);',
    to: 'this.#source.watch(this.#applied + 1);',
    killer: { file: mirrorTest, test: 'it copies, follows, and survives' },
    why: 'a key that was deleted in etcd stays in the copy',
  },
  {
    name: 'migrated-leases-not-renewed',
    traps: [],
    file: 'src/cli/mirror/mirror.ts',
    from: 'Promise.race([this.#target.keepAlive(), this.#persist()])',
    to: 'this.#persist()',
    killer: { file: mirrorTest, test: 'it renews leases while etcd is down' },
    why: 'keys expire in the copy while their holders renew them in etcd',
  },
  {
    name: 'migrated-over-a-client-that-has-switched',
    traps: [],
    file: 'src/cli/mirror/mirror-target.ts',
    from: '      if: batch.map(({ key }) => ({ keys: key, modRevision })),\n',
    to: '',
    killer: { file: mirrorTest, test: 'it does not overwrite a key' },
    why: 'a forgotten mirror destroys acknowledged writes',
  },
  {
    name: 'damaged-length-ends-log',
    traps: [],
    file: 'src/admin/zookeeper/zookeeper-files.ts',
    from: '!endsEarlier(transaction, checksum) && ',
    to: '',
    killer: { file: 'migration/zookeeper.test.ts', test: 'nodes and sessions move' },
    why: 'an import succeeds without the rest of the log',
  },
  {
    name: 'needed-snapshot-skipped',
    traps: [],
    file: 'src/admin/zookeeper/zookeeper-import.ts',
    from: 'throw needed[0].error',
    to: 'needed = []',
    killer: { file: 'migration/zookeeper.test.ts', test: 'nodes and sessions move' },
    why: 'an import succeeds with an old state',
  },
];
