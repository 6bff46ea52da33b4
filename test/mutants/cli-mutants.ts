/**
 * Mutants of the command line, and of what people read while a cluster has no leader.
 */

import type { Mutant } from './mutant.js';

const bytesTest = 'cli/bytes.test.ts';
const exportTest = 'cli/export.test.ts';
const errorsTest = 'client/rejections.test.ts';

/** Rules of the command line and of its messages, each broken. */
export const cliMutants: readonly Mutant[] = [
  {
    name: 'arguments-as-node-decodes-them',
    traps: [],
    file: 'src/cli/text/argument-bytes.ts',
    from: 'if (isDecodedAs(argument, bytes)) return textOfBytes(bytes);',
    to: 'if (isDecodedAs(argument, bytes)) return argument;',
    killer: { file: bytesTest, test: 'arguments that are not UTF-8 keep their bytes' },
    why: 'two values that are not UTF-8 are stored as the same replacement characters',
  },
  {
    name: 'empty-key-is-every-key',
    traps: [],
    file: 'src/cli/keys/key-choice.ts',
    from: 'if (key.length > 0) return key;',
    to: 'if (key.length >= 0) return key;',
    killer: { file: bytesTest, test: 'an empty key means nothing' },
    why: 'a script deletes everything because a variable is not set',
  },
  {
    name: 'import-overwrites',
    traps: [],
    file: 'src/cli/keys/import.ts',
    from: 'return overwrite ? put',
    to: 'return true ? put',
    killer: { file: exportTest, test: 'a wrong deletion is undone' },
    why: 'an import destroys what was written after a wrong deletion',
  },
  {
    name: 'import-drops-leases',
    traps: [],
    file: 'src/cli/keys/import.ts',
    from: "leases === 'drop' ||",
    to: "leases !== 'keep' ||",
    killer: { file: exportTest, test: 'a key that had a lease' },
    why: 'an imported lock is held for ever',
  },
  {
    name: 'export-ignores-slow-reader',
    traps: [],
    file: 'src/cli/keys/export.ts',
    from: 'await taken();',
    to: '',
    killer: { file: exportTest, test: 'waits for a slow reader' },
    why: 'an export into a slow pipe fills the memory',
  },
  {
    name: 'export-writes-in-place',
    traps: [],
    file: 'src/cli/keys/export.ts',
    from: 'const partial = ',
    to: 'const partial = file ?? ',
    killer: { file: exportTest, test: 'only by a complete one' },
    why: 'a failed export destroys the last good one',
  },
  {
    name: 'ambiguous-lease-is-guessed',
    traps: [],
    file: 'src/cli/base/arguments.ts',
    from: 'if (ifDecimal === undefined) return id;',
    to: 'if (id !== undefined) return id;',
    killer: { file: 'cli/ids.test.ts', test: 'the id in the console revokes that lease' },
    why: "an id that is copied from a gateway's JSON revokes the lease of another service",
  },
  {
    name: 'name-beats-member-id',
    traps: [],
    file: 'src/base/member-reference.ts',
    from: 'if (other === undefined || !',
    to: 'if (named.length > 0 || !',
    killer: { file: 'cli/ids.test.ts', test: 'every request about a member rejects a name' },
    why: 'the server named 2 is removed instead of member 2',
  },
  {
    name: 'whitelist-admits-pages',
    traps: [],
    file: 'src/api/base/foreign-page.ts',
    from: 'if (source.origin === undefined) return null;',
    to: 'return null;',
    killer: { file: 'console/access.test.ts', test: "etcd's whitelist opens JSON to other names" },
    why: 'by DNS rebinding, a web page reads and writes the keys of quorate etcd',
  },
  {
    name: 'value-with-a-newline-more',
    traps: [],
    file: 'src/cli/base/context.ts',
    from: 'else process.stdout.write(data);',
    to: 'else print(terminalText(data));',
    killer: { file: bytesTest, test: 'a value goes into a file or pipe byte by byte' },
    why: 'a certificate that is read back into a file is broken',
  },
  {
    name: 'line-without-a-limit',
    traps: [],
    file: 'src/cli/text/input.ts',
    from: "if (size > bytesMax) throw tooLarge('the line', bytesMax);",
    to: '',
    killer: { file: 'cli/records.test.ts', test: 'input without an end is rejected' },
    why: 'a binary file given to append fills the memory of the machine',
  },
  {
    name: 'reason-kept-to-itself',
    traps: [],
    file: 'src/client/link/link.ts',
    from: 'this.move(error.message)',
    to: "this.move('it has sent this client away')",
    killer: { file: errorsTest, test: 'in an outage the reason of the servers is told' },
    why: 'in an outage clients learn that there is one, and not who has to come back',
  },
  {
    name: 'unheard-log-is-empty',
    traps: [],
    file: 'src/replica/status.ts',
    from: 'core.lastIndex : progress?.match || null,',
    to: 'core.lastIndex : (progress?.match ?? null),',
    killer: { file: 'replica/status.test.ts', test: 'what is not known of a member' },
    why: 'status shows a dead server as one that has lost all its data',
  },
  {
    name: 'zk-ignores-silence',
    traps: [],
    file: 'src/cli/zk/zookeeper-client.ts',
    from: "silent')), givenMillis)",
    to: "silent')), 100 * givenMillis)",
    killer: { file: 'cli/zk.test.ts', test: 'a session ends when its pings' },
    why: 'a watch misses changes, and does not fail',
  },
];
