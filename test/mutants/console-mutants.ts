/**
 * Mutants of the web console and the doctor: each lets someone in, loses a write, or misleads.
 */

import type { Mutant } from './mutant.js';

const front = 'src/console/backend/console-front.ts';
const znodes = 'src/api/quorate/znode-methods.ts';
const trees = 'src/api/quorate/tree-methods.ts';
const access = (test: string) => ({ file: 'console/access.test.ts', test });

const all: readonly Omit<Mutant, 'traps'>[] = [
  {
    name: 'console-for-any-host',
    file: front,
    from: "if (error !== null) reject('PERMISSION_DENIED', error);",
    to: '',
    killer: access('other pages and other host names'),
    why: 'by DNS rebinding, a web page gets the console and its downloads',
  },
  {
    name: 'console-always-writes',
    file: front,
    from: "if (mode !== 'write') reject(",
    to: 'if (false) reject(',
    killer: access('is read-only unless'),
    why: 'a read-only console changes keys and members',
  },
  {
    name: 'console-link-works-twice',
    file: front,
    from: 'this.#links.redeem(ticket)',
    to: 'this.#links.find(ticket)',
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
    file: front,
    from: 'if (this.#deps.hasSecret && !hasUsers)',
    to: 'if (false)',
    killer: access('which works once'),
    why: 'the console of a closed cluster needs no link',
  },
  {
    name: 'console-for-any-user',
    file: front,
    from: "principal.denial(() => 'root')",
    to: 'principal.denial(() => [])',
    killer: access('only root gets in'),
    why: 'a user sees the keys of all others',
  },
  {
    name: 'console-ignores-acl',
    file: znodes,
    from: 'return isAuthenticated || allows(',
    to: 'return true || allows(',
    killer: access('the ACL of a znode'),
    why: 'anyone reads protected znodes',
  },
  {
    name: 'console-search-checks-only-parent',
    file: znodes,
    from: 'isOpen &&= isReadable(',
    to: 'isOpen = isReadable(',
    killer: access('the ACL of a znode'),
    why: 'a search shows the names below a protected znode',
  },
  {
    name: 'console-search-names-hidden-place',
    file: trees,
    from: 'if (node !== null) isEnough = !take(node) || isLate',
    to: 'isEnough = (node !== null && !take(node)) || isLate',
    killer: access('does not name a hidden znode'),
    why: 'the place at which a search goes on is a protected path',
  },
  {
    name: 'console-streams-without-limit',
    file: 'src/console/backend/event-streams.ts',
    from: 'return !isFull(reader.call, queuedBytesMax);',
    to: 'return reader.call.queuedBytes < queuedBytesMax;',
    killer: access('hold a limited number of bytes'),
    why: 'readers that read nothing fill the memory',
  },
  {
    name: 'console-overwrites',
    file: 'src/console/page/stored.ts',
    from: 'if (expected === null) return [];',
    to: 'return [];',
    killer: { file: 'console/queries.test.ts', test: 'only over what was seen' },
    why: 'an edit replaces a change that the operator has never seen',
  },
  {
    name: 'console-ignores-acls-for-writes',
    file: znodes,
    from: 'const isSuper = new View(deps, call).isAuthenticated;',
    to: 'const isSuper = true;',
    killer: access('ACLs protect znodes from changes'),
    why: 'anyone changes protected znodes',
  },
  {
    name: 'console-session-outlives-sign-out',
    file: 'src/console/backend/event-streams.ts',
    from: ' && reader.isAdmitted()',
    to: '',
    killer: access('which works once'),
    why: 'an open page shows new keys after its sign-out',
  },
  {
    name: 'search-begins-before-prefix',
    file: trees,
    from: 'keysFrom(view, from > prefix ? from : prefix)',
    to: 'keysFrom(view, from || prefix)',
    killer: access('only its own prefix'),
    why: 'a user finds out whether there are keys before its prefix',
  },
  {
    name: 'doctor-counts-zones-of-replicas',
    file: 'src/admin/doctor/cluster-checks.ts',
    from: "(role !== 'replica' && zone)",
    to: 'zone',
    killer: { file: 'server/doctor.test.ts', test: 'zones whose loss is not survived' },
    why: 'the doctor asks for a spread of votes that no server can take',
  },
  {
    name: 'file-unpacked-each-time',
    file: 'src/console/backend/responses.ts',
    from: ' && !unpacked.has(gzip)',
    to: '',
    killer: { file: 'console/page.test.ts', test: 'responses without gzip' },
    why: 'clients without a login fill the memory',
  },
];

export const consoleMutants: readonly Mutant[] = all.map((mutant) => ({ ...mutant, traps: [] }));
