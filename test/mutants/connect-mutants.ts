/**
 * Mutants of how clients connect when many of them come at the same moment.
 */

import type { Mutant } from './mutant.js';

const acceptor = 'transport/client-acceptor.test.ts';

export const connectMutants: readonly Mutant[] = [
  {
    name: 'client-starts-over',
    traps: [],
    file: 'src/client/link/search.ts',
    from: '      this.#goOn();\n    });\n',
    to: '      this.end();\n      this.begin();\n    });\n',
    killer: { file: 'client/search.test.ts', test: 'while all servers are busy, none is dialled' },
    why: 'a busy server does the same work again and again, and lets nobody in',
  },
  {
    name: 'client-returns-to-left-server',
    traps: [],
    file: 'src/client/link/search.ts',
    from: ' && !this.#left.has(address)',
    to: '',
    killer: { file: 'client/server-choice.test.ts', test: 'a client with a watch finds a server' },
    why: 'a client alternates between two servers that are cut off, and never finds the majority',
  },
  {
    name: 'client-avoids-recovered-leader',
    traps: [],
    file: 'src/client/link/search.ts',
    from: 'this.#left.delete(address);',
    to: '',
    killer: { file: 'client/server-choice.test.ts', test: 'back to a leader that it has left' },
    why: 'a client waits at each server that is behind, although the leader would answer',
  },
  {
    name: 'client-never-forgets-left-server',
    traps: [],
    file: 'src/client/link/link.ts',
    from: 'const stayAttempts = 120;',
    to: 'const stayAttempts = Infinity;',
    killer: { file: 'client/server-choice.test.ts', test: 'until it has stayed at one' },
    why: 'a client prefers a drained server to one that failed a week ago',
  },
  {
    name: 'client-gives-up-foreign-address',
    traps: [],
    file: 'src/client/link/search.ts',
    from: 'const foreignRounds = 5;',
    to: 'const foreignRounds = Infinity;',
    killer: { file: 'client/clusters.test.ts', test: 'is tried again, but rarely' },
    why: 'a client never finds a member whose address another cluster has used for a moment',
  },
  {
    name: 'first-host-takes-all-turns',
    traps: [],
    file: 'src/listener/connections/fair-queue.ts',
    from: '      this.#hosts.delete(host);\n      // The host goes to the end.\n',
    to: '      if (items.length === 1) this.#hosts.delete(host);\n',
    killer: { file: acceptor, test: 'hosts take turns, each with its own in order' },
    why: 'a flood from one host keeps out the clients of all others',
  },
  {
    name: 'waiting-keeps-servers-out',
    traps: [],
    file: 'src/listener/connections/client-acceptor.ts',
    from: '    this.#makeSpace();\n',
    to: '',
    killer: { file: acceptor, test: 'where sockets are few, connections that only wait' },
    why: 'connections that say nothing separate a server from its cluster',
  },
  {
    name: 'certificate-instead-of-the-key',
    traps: [],
    file: 'src/client/link/client-dialer.ts',
    from: '{ secureContext, ALPNProtocols',
    to: '{ rejectUnauthorized: false, ALPNProtocols',
    killer: { file: acceptor, test: 'a client does not accept a certificate instead of the key' },
    why: 'anyone who has a certificate can pass for a server',
  },
];
