/**
 * Mutants of the web console: each lets someone in, or loses a write.
 */

import type { Mutant } from './mutant.js';

const front = 'src/console/backend/console-front.ts';
const consoleUser = 'src/console/backend/console-user.ts';
const access = (test: string) => ({ file: 'console/access.test.ts', test });

const all: readonly Omit<Mutant, 'traps'>[] = [
  {
    name: 'console-for-any-host',
    file: front,
    from: "if (error !== null) throw new QuorateError('PERMISSION_DENIED', error);",
    to: '',
    killer: access('other pages and other host names'),
    why: 'a web page reads the keys by DNS rebinding',
  },
  {
    name: 'console-always-writes',
    file: front,
    from: "if (mode !== 'write') {",
    to: 'if (false) {',
    killer: access('is read-only unless'),
    why: 'a read-only console changes keys and members',
  },
  {
    name: 'console-link-works-twice',
    file: front,
    from: 'this.#links.redeem(token)',
    to: 'this.#links.find(token)',
    killer: access('which works once'),
    why: 'a link in a chat or a terminal lets others in',
  },
  {
    name: 'console-link-without-secret',
    file: front,
    from: 'const token = hasSecret && hasToken ?',
    to: 'const token = true ?',
    killer: access('only root gets in'),
    why: 'anyone gets a session that needs no login',
  },
  {
    name: 'console-ignores-secret',
    file: consoleUser,
    from:
      'if (this.#access.hasSecret && !this.#hasUsers)\n' +
      "      return new QuorateError('UNAUTHENTICATED', 'link');",
    to: "if (false) return new QuorateError('UNAUTHENTICATED', 'link');",
    killer: access('which works once'),
    why: 'the console of a closed cluster needs no link',
  },
  {
    name: 'console-for-any-user',
    file: consoleUser,
    from: "const root = (): 'root' => 'root';",
    to: 'const root = () => [];',
    killer: access('only root gets in'),
    why: 'a user sees the keys of all others',
  },
  {
    name: 'console-ignores-acl',
    file: 'src/console/backend/znode-space.ts',
    from: 'return isSignedIn || allows(',
    to: 'return true || allows(',
    killer: access('the ACL of a znode'),
    why: 'anyone reads protected znodes',
  },
  {
    name: 'console-search-checks-only-parent',
    file: 'src/console/backend/znode-space.ts',
    from: 'isOpen &&= mayRead(',
    to: 'isOpen = mayRead(',
    killer: access('the ACL of a znode'),
    why: 'a search shows the names below a protected znode',
  },
  {
    name: 'console-search-names-hidden-place',
    file: 'src/console/backend/key-queries.ts',
    from: "if (key !== '') isEnough",
    to: 'isEnough',
    killer: access('does not name a hidden znode'),
    why: 'the place at which a search goes on is a protected path',
  },
  {
    name: 'console-streams-without-limit',
    file: 'src/console/backend/event-streams.ts',
    from: 'if (total > unsentBytesMax)',
    to: 'if (false)',
    killer: access('hold a limited number of bytes'),
    why: 'readers that read nothing fill the memory',
  },
  {
    name: 'console-overwrites',
    file: 'src/console/backend/actions.ts',
    from: 'if (expected !== null) {',
    to: 'if (false) {',
    killer: { file: 'console/queries.test.ts', test: 'only over what was seen' },
    why: 'an edit replaces a change that the operator has never seen',
  },
  {
    name: 'console-ignores-acls-for-writes',
    file: 'src/console/backend/actions.ts',
    from:
      "context.session.execute({ op: 'editZnodes', isSuper: context.isSignedIn, edits }" +
      ', answer);',
    to: "context.session.execute({ op: 'editZnodes', isSuper: true, edits }, answer);",
    killer: access('ACLs protect znodes from changes'),
    why: 'anyone changes protected znodes',
  },
];

export const consoleMutants: readonly Mutant[] = all.map((mutant) => ({ ...mutant, traps: [] }));
