/**
 * Mutants of the rules about who may see the clients of a cluster, and disconnect them.
 */

import type { Mutant } from './mutant.js';

const file = 'src/api/quorate/top-methods.ts';
const drill = { file: 'cli/top.test.ts', test: 'the drill' };
const hidden = { file: 'cli/top.test.ts', test: 'an ACL hides znodes' };

/** These rules, each broken. */
export const topMutants: readonly Mutant[] = [
  {
    name: 'any-user-sees-top',
    traps: [],
    file,
    from: "top: browsing(deps, 'root',",
    to: "top: browsing(deps, 'user',",
    killer: drill,
    why: 'a user learns the keys and the names of others',
  },
  {
    name: 'any-user-disconnects',
    traps: [],
    file,
    from: "= browsing(deps, 'root',",
    to: "= browsing(deps, 'user',",
    killer: drill,
    why: 'a user ends the connections of others',
  },
  {
    name: 'top-shows-hidden-prefixes',
    traps: [],
    file,
    from: "space !== 'znodes' || isVisible(byteText(prefix))",
    to: 'true',
    killer: hidden,
    why: 'anyone learns the paths below a znode that its ACL hides',
  },
  {
    name: 'slow-requests-show-hidden-paths',
    traps: [],
    file,
    from: "request.space !== 'znodes' || isVisible(name)",
    to: 'true',
    killer: hidden,
    why: 'anyone learns the paths below a znode that its ACL hides',
  },
  {
    name: 'member-answers-any-server',
    traps: [],
    file: 'src/replica/control.ts',
    from: 'serve !== undefined && members.some(({ peerId }) => peerId === peer)',
    to: 'serve !== undefined',
    killer: { file: 'replica/control.test.ts', test: 'only to members' },
    why: 'a server that is no member sees the clients, and disconnects them',
  },
];
