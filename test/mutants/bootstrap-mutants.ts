/**
 * Mutants of the first start: whether a server creates a cluster, and which one it joins.
 */

import type { Mutant } from './mutant.js';

const clusterDiscovery = 'replica/cluster-discovery.test.ts';
const lost = 'replica/lost-members.test.ts';
const foundingMembers = 'replica/bootstrap-runner.test.ts';

/** Rules of the first start, each broken. */
export const bootstrapMutants: readonly Mutant[] = [
  {
    name: 'creates-without-looking',
    traps: [],
    file: 'src/replica/join/cluster-discovery.ts',
    from: 'const steps = 12;',
    to: 'const steps = 1;',
    killer: { file: clusterDiscovery, test: 'a member that finds it within that second' },
    why: 'a server that lost its disk creates a second, empty cluster beside its own',
  },
  {
    name: 'creates-when-nobody-claims-it-any-more',
    traps: [],
    file: 'src/replica/join/cluster-discovery.ts',
    from: 'const mayCreate = this.#clusters.length === 0 && ',
    to: 'const mayCreate = ',
    killer: { file: clusterDiscovery, test: 'missed at another address it waits' },
    why: 'its cluster is restarted while a person decides, and it creates a second one',
  },
  {
    name: 'silence-is-no',
    traps: [],
    file: 'src/replica/join/cluster-discovery.ts',
    from: '(this.#silent === 0 || looks >= looksMax)',
    to: 'looks > 0',
    killer: { file: clusterDiscovery, test: 'a member that is gone before it answers' },
    why: 'a member crashes before it can say that it misses the server',
  },
  {
    name: 'joins-on-hearsay',
    traps: [],
    file: 'src/membership/bootstrap/first-start.ts',
    from: "const here = answers.filter(({ missed }) => missed === 'here');",
    to: "const here = answers.filter(({ missed }) => missed !== 'nowhere');",
    killer: { file: 'membership/first-start.test.ts', test: 'missed at another address' },
    why: 'a new server gets into the cluster of a neighbour whose server1 is down',
  },
  {
    name: 'old-key-alone-is-looked-for',
    traps: [],
    file: 'src/replica/join/lost-members.ts',
    from: 'void this.#dial(next, dialMillisMax);',
    to: 'this.#notBefore.delete(next);',
    killer: { file: lost, test: 'a server with another key is found' },
    why: 'without mDNS nobody tells a server that lost its disk that it is missed',
  },
  {
    name: 'name-in-use-is-missed',
    traps: [],
    file: 'src/replica/join/lost-members.ts',
    from: 'if (lost.length === 0 || lost.some(isPresent))',
    to: 'if (lost.length === 0)',
    killer: { file: lost, test: 'nor one whose name is in use' },
    why: 'the server1 of a neighbour keeps the own first server from starting',
  },
  {
    name: 'removed-server-is-missed',
    traps: [],
    file: 'src/replica/join/lost-members.ts',
    from: '.filter(({ name, mayRejoin }) => mayRejoin && !present.has(name))',
    to: '.filter(({ name }) => !present.has(name))',
    killer: { file: lost, test: 'an evicted server is missed' },
    why: 'a machine that was taken out for another purpose joins its old cluster again',
  },
  {
    name: 'peers-are-not-searched',
    traps: [],
    file: 'src/replica/join/lost-members.ts',
    from: 'isLong ? seeds : []',
    to: '[]',
    killer: { file: lost, test: 'lost its address too' },
    why: 'a first server whose machine was replaced creates a second cluster under its old name',
  },
  {
    name: 'neighbours-count-beside-peers',
    traps: [],
    file: 'src/replica/join/cluster-formation.ts',
    from: 'return this.#named.has(peer) || this.#bootstrapRunner?.hasSignedWith(peer) === true;',
    to: 'return true;',
    killer: { file: foundingMembers, test: 'a neighbour that mDNS brings is no founder' },
    why: 'servers that were notified of each other create a cluster with a stranger',
  },
  {
    name: 'named-before-it-is-somebody',
    traps: [],
    file: 'src/replica/join/bootstrap-runner.ts',
    from: 'if (!this.#isKept && sees.length + 1 >= expect) {',
    to: 'if (sees.length < 0) {',
    killer: { file: foundingMembers, test: 'a crash of anyone at any write' },
    why: 'a founding member restarts under another key, and the others wait for its signature for ever',
  },
];
