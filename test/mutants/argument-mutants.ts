/**
 * Mutants of what a program gives and gets: its arguments are read once, checked and copied, and
 * its values are its own.
 */

import type { Mutant } from './mutant.js';

const readingTest = 'base/arguments.test.ts';
const buffersTest = 'client/reused-buffers.test.ts';

/** Rules of arguments and values, each broken. */
export const argumentMutants: readonly Mutant[] = [
  {
    name: 'record-of-the-caller',
    traps: [],
    file: 'src/client/calls/stream-calls.ts',
    from: 'record: record === data ? copied(record) : record',
    to: 'record',
    killer: { file: buffersTest, test: 'whatever is called wrongly in between' },
    why: 'a loop that fills one buffer for each append stores the last value every time',
  },
  {
    name: 'key-of-the-caller',
    traps: [],
    file: 'src/client/support/bytes.ts',
    from: 'length <= keyBytesMax) return read === data ? copied(read) : read;',
    to: 'length <= keyBytesMax) return read;',
    killer: { file: buffersTest, test: ': a buffer may be reused before a server is there' },
    why: 'a read that waits for a server gives another key',
  },
  {
    name: 'half-characters-taken',
    traps: [],
    file: 'src/client/support/bytes.ts',
    from: 'if (!text.isWellFormed()) ',
    to: 'if (false) ',
    killer: { file: 'client/arguments.test.ts', test: 'rejected: ' },
    why: 'two keys that were cut in the middle of a character are one',
  },
  {
    name: 'unknown-options-passed-over',
    traps: [],
    file: 'src/base/arguments.ts',
    from: 'if (Object.hasOwn(given, name)) issues.push(',
    to: 'if (false) issues.push(',
    killer: { file: readingTest, test: 'an option that there is not is rejected' },
    why: 'a condition that is misspelt holds always',
  },
  {
    name: 'undefined-says-nothing',
    traps: [],
    file: 'src/base/arguments.ts',
    from: "else if (field.how === 'stated') throw wrong(unstated);",
    to: '',
    killer: { file: readingTest, test: 'what says more than nothing when it is given' },
    why: 'a variable that was never set makes a temporary key permanent',
  },
  {
    name: 'event-shared-by-watches',
    traps: [],
    file: 'src/client/link/link.ts',
    from: '{ ...reply, response: copyOf(response) }',
    to: 'reply',
    killer: { file: buffersTest, test: 'who writes to what a watch gave' },
    why: 'a watch that wipes a password wipes it for all others',
  },
];
