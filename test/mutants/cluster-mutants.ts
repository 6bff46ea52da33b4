/**
 * Mutants of what keeps a client in its cluster, and of what it hears when that one is replaced.
 */

import type { Mutant } from './mutant.js';

const clientTest = 'client/clusters.test.ts';

/** Rules about several clusters, each broken. */
export const clusterMutants: readonly Mutant[] = [
  {
    name: 'every-cluster-entered',
    traps: [],
    file: 'src/client/link/cluster-binding.ts',
    from: 'if (this.#isAny || own === null) return null;',
    to: 'if (this.#isAny || own !== undefined) return null;',
    killer: { file: clientTest, test: 'during an outage a program waits' },
    why: 'a program writes to whatever server answers at an address that it learned',
  },
  {
    name: 'lost-cluster-awaited',
    traps: [],
    file: 'src/client/core.ts',
    from: 'this.#hasReaders ? this.link.lostCluster : null',
    to: 'null',
    killer: { file: clientTest, test: 'a copy at the same address is rejected' },
    why: 'who watches or follows waits for ever for a cluster that was restored as another one',
  },
  {
    name: 'lost-records-kept',
    traps: [],
    file: 'src/client/readers/follow.ts',
    from: 'sharedIndex === null ? null : { ...this.#last, sharedIndex }',
    to: 'null',
    killer: { file: clientTest, test: 'clients go over to a cluster that replaced theirs' },
    why: 'a follow goes on behind records that are lost, and leaves out those in their place',
  },
  {
    name: 'asked-before-it-joined',
    traps: [],
    file: 'src/api/quorate/batch.ts',
    from: 'this.#deps.replica.clusterId !== this.#clusterId',
    to: 'false',
    killer: { file: clientTest, test: 'what a server without a cluster was asked' },
    why: 'a client writes to a cluster that it never checked',
  },
  {
    name: 'old-revisions-count',
    traps: [],
    file: 'src/machine/keys/key-values.ts',
    from: '    this.#beganAnewAt = revision;\n    this.compact(revision);',
    to: '    this.#beganAnewAt = revision;',
    killer: { file: 'machine/new-cluster.test.ts', test: 'what clients remember of keys' },
    why: 'a watch from a lost cluster waits in silence, and leaves out what was restored',
  },
  {
    name: 'rescue-goes-on-counting',
    traps: [],
    file: 'src/machine/machine.ts',
    from: 'if (isRescue) this.beginAnew(floorAt(meta.timeMillis));',
    to: '',
    killer: { file: 'machine/new-cluster.test.ts', test: 'a rescue begins another cluster' },
    why: 'revisions, and tokens of locks, that the lost majority gave are given again',
  },
  {
    name: 'old-watches-wait',
    traps: [54],
    file: 'src/replica/watches/key-watches.ts',
    from: 'if (this.#live.next <= beganAnewAt) this.renewed();\n    else if',
    to: 'if',
    killer: {
      file: 'replica/key-watches.test.ts',
      test: 'trap 54: who comes from a lost cluster is told so',
    },
    why: 'who waits for a revision of the lost cluster is told nothing of what was done instead',
  },
  {
    name: 'replaced-clusters-forgotten',
    traps: [],
    file: 'src/raft/configuration/conf-change.ts',
    from: 'return replaces === undefined ? next : { ...next, replaces };',
    to: 'return replaces === undefined ? next : next;',
    killer: { file: 'raft/conf-change.test.ts', test: 'no change touches the clusters' },
    why: 'once another server joins a restored cluster, the clients of the lost one reject it',
  },
];
