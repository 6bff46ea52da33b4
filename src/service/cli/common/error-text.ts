/**
 * How commands report errors. Each error gives one line on standard error, with the reason and what
 * to do next, and an exit code. 1: rejected; 2: wrong usage; 3: no server handled the request in
 * time.
 */

import { type ErrorCode, outageCodes, QuorateError } from '../../../core/base/errors.ts';

/** The exit codes of `quorate`. Scripts rely on them. */
export const exitCodes = {
  done: 0,
  rejected: 1,
  usage: 2,
  unserved: 3,
  interrupted: 130,
  brokenPipe: 141,
} as const;

/** The exit code of a command that does not throw. The command may change it. */
export interface Ending {
  code: number;
}

/** Wrong arguments or options. */
export class UsageError extends Error {
  override readonly name = 'UsageError';
}

const advice: Partial<Record<ErrorCode, string>> = {
  NO_LEADER: 'run quorate status to see why',
  UNREACHABLE: 'start a server with quorate start, or use others with -t',
  NOT_LEADER: 'run quorate status to see why, or give more servers with -t',
  TIMEOUT: 'it may have been done: check before you repeat it, or set a longer --timeout',
  DISCONNECTED: 'it may have been done: check before you repeat it',
  LEADER_CHANGED: 'it may have been done: check before you repeat it',
  STOPPING: 'use another server with -t',
  BEHIND: 'use another server with -t, or wait until this one has caught up',
  NOT_MEMBER: 'run quorate status to see why, or use another server with -t',
  OVERLOADED: 'repeat the command in a moment',
  CONFLICT: 'read the current state and try again',
  SEALED: 'quorate stream open-view opens the next view',
  FENCED: 'stop this writer, or use a greater --fence',
  LOCKED: 'omit --no-wait and --wait to wait for it',
  TRIMMED: 'omit --from to begin at the first record',
  COMPACTED: 'use a later revision, or restore that one from a backup',
  FUTURE_REVISION: 'use an earlier revision',
  LEASE_NOT_FOUND: 'quorate lease ls lists all leases',
  TOO_LARGE: 'split it, or increase record-bytes-max on the servers',
  CHANGE_IN_PROGRESS: 'repeat the command when quorate status shows no change in progress',
  CHANGE_REFUSED: 'run quorate members plan for details',
};

/** The exit code for a thrown error. */
export function exitCodeOf(error: unknown): number {
  if (error instanceof UsageError) return exitCodes.usage;
  if (error instanceof QuorateError && outageCodes.has(error.code)) return exitCodes.unserved;
  return exitCodes.rejected;
}

/** The line for a thrown error. */
export function describeError(error: unknown): string {
  if (!(error instanceof Error)) return oneLine(String(error));
  if (error.message.includes('Cannot allocate Wasm memory')) return addressSpaceAdvice;
  const hint = error instanceof QuorateError ? hintFor(error) : null;
  return oneLine(hint === null ? error.message : `${error.message}; ${hint}`);
}

/**
 * The message if Node cannot allocate memory for WebAssembly. V8 reserves 10 GiB of addresses for
 * each instance of WebAssembly, which libp2p's Noise encryption uses.
 */
const addressSpaceAdvice =
  'the address space is too small (ulimit -v, or LimitAS of systemd); remove that limit, which ' +
  'does not measure memory, or set NODE_OPTIONS=--disable-wasm-trap-handler';

/**
 * Advice by a pattern of the error message, which replaces the advice for the error's code. Null:
 * the message needs no advice.
 */
const specificAdvice: readonly (readonly [RegExp, string | null])[] = [
  [
    /--secret-file|--to-all-groups|not a whole number$|the sum is not|one reply: |--stale|see "quorate members"/,
    null,
  ],
  [/to use it, add -t /, null],
  [/^nothing was done to "/, null],
  [/the server's certificate|client certificate: |the TLS \w+ failed/, null],
  [/voters reachable: no writes until/, 'run quorate members for their addresses'],
  [/^authentication is on: log in/, 'use --user NAME, --tls-cert FILE or --secret-file FILE'],
  [/an election is in progress/, 'repeat the command'],
  [/: no answer within \d+ ms\)$/, 'check that server, or use others with -t'],
  [/does not speak the protocol/, 'use the address of a Quorate server with -t'],
  [/:\d+ did not answer in time$/, 'set a longer --timeout, or use other servers with -t'],
];

/** The advice that is printed after an error's message; null: there is none. */
function hintFor({ code, message }: QuorateError): string | null {
  // The message of a write in doubt may quote any other error. The advice for that quoted error
  // would be to repeat the write, which could then take effect twice.
  if (message.includes('may still take effect')) return advice[code] ?? null;
  const found = specificAdvice.find(([pattern]) => pattern.test(message));
  return found === undefined ? (advice[code] ?? null) : found[1];
}

/** The longest line of an error, characters. A longer message quotes a wrong file or argument. */
const lineCharsMax = 4000;

/** Joins the lines of a message, and leaves out the middle of a long one: its advice is at the
 * end. */
function oneLine(text: string): string {
  const half = lineCharsMax / 2;
  const kept = text.length > lineCharsMax ? `${text.slice(0, half)} … ${text.slice(-half)}` : text;
  return kept.replace(/\s*\n\s*/g, ' ').trim();
}
