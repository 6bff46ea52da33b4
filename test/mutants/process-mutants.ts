/**
 * Mutants of what a server process does with its surroundings: the data directory that others want
 * too, a log that nobody reads, more clients than it takes.
 */

import type { Mutant } from './mutant.js';

const fullServer = 'client/full-server.test.ts';

export const processMutants: readonly Mutant[] = [
  {
    name: 'lock-taken-from-the-living',
    traps: [],
    file: 'src/storage/directory/directory-lock.ts',
    from: '    if (holder !== null) return holder;\n    await lockDirectory.remove(other);\n',
    to: '    await lockDirectory.remove(other);\n',
    killer: { file: 'storage/lock-claim.test.ts', test: 'two that find a dead claim never both' },
    why: 'two servers write to one log',
  },
  {
    name: 'distant-holder-taken-for-dead',
    traps: [],
    file: 'src/storage/directory/directory-lock.ts',
    from: 'return (await this.#isRenewed(path, text)) ? name : null;',
    to: 'return null;',
    killer: { file: 'storage/directory-lock.test.ts', test: 'another machine holds the directory' },
    why: 'on a shared disk two servers write to one log',
  },
  {
    name: 'log-waits-without-end',
    traps: [],
    file: 'src/server/process/log-output.ts',
    from: 'if (stream.writableLength + line.length > waitingBytesMax) {',
    to: 'if (false) {',
    killer: { file: 'server/log-output.test.ts', test: 'a reader that stops costs a bounded' },
    why: 'a log that nobody reads fills the memory',
  },
  {
    name: 'full-server-shuts-operators-out',
    traps: [],
    file: 'src/api/quorate/batch.ts',
    from: 'this.#clientsMax !== null && !forOperators.has(name)',
    to: 'this.#clientsMax !== null',
    killer: { file: fullServer, test: 'operators are served by a full server' },
    why: 'nobody can find out why a server takes no clients',
  },
  {
    name: 'full-server-asked-on-and-on',
    traps: [],
    file: 'src/client/link/search.ts',
    from: '    if (this.#isFull) {\n',
    to: '    if (false) {\n',
    killer: { file: fullServer, test: 'where all are full a caller hears that' },
    why: 'a full server does nothing but shake hands',
  },
];
