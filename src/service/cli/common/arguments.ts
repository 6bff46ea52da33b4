/**
 * Parses values on the command line strictly. Each function throws the parser's own error, which
 * names the option and leads to exit code 2.
 */

import { InvalidArgumentError } from 'commander';
import { parseDuration, parseSize } from '../../../core/base/text/units.ts';
import { splitTargets } from '../../client/default-targets.ts';
import type { Fence } from '../../client/types/calls.ts';
import type { GetOptions } from '../../client/types/key-shapes.ts';
import { formatLeaseId, type LeaseId, leaseIdsMeantBy } from '../../model/lease-id.ts';
import { UsageError } from './error-text.ts';
import { kindOf, type Values } from './parameters.ts';

/** Parses the servers of one `-t`, and adds them to those of earlier `-t` options. */
export function readTargets(text: string, before: readonly string[] | undefined): string[] {
  const targets = splitTargets(text);
  if (targets.length === 0) throw new InvalidArgumentError('Expected HOST:PORT.');
  return [...(before ?? []), ...targets];
}

/**
 * The name of a stream, a member, a file or the like. It must not be empty: that nearly always
 * means that a variable is not set, so it must never mean "all" or "the default".
 */
export function readName(text: string): string {
  if (text === '') throw new InvalidArgumentError(emptyText);
  if (text.isWellFormed()) return text;
  throw new InvalidArgumentError('It is not UTF-8.');
}

/** One or more names, separated by commas. */
function readList(text: string): string[] {
  const names = splitTargets(readName(text));
  if (names.length === 0) throw new InvalidArgumentError('Expected at least one name.');
  return names;
}

/** The error message for an empty argument. */
export const emptyText = 'It is empty: perhaps a variable is not set.';

/** A duration in seconds, or with a unit: `500ms`, `2s`, `1m`. @returns milliseconds */
export function readDuration(text: string): number {
  const millis = parseDuration(text, 1000);
  if (!millis || millis > 86_400_000) {
    throw new InvalidArgumentError('Expected a time such as 5s or 500ms, at most a day.');
  }
  return millis;
}

/** A whole number, at least 1. */
export function readCount(text: string): number {
  const value = readWhole(text);
  if (value < 1) throw new InvalidArgumentError('Expected a whole number from 1.');
  return value;
}

/** Parses the id of a lease. Text that could be either hexadecimal or decimal is rejected. */
export function readLeaseId(text: string): LeaseId {
  const [id, ifDecimal] = leaseIdsMeantBy(text);
  if (!id) {
    throw new InvalidArgumentError('Expected the id of a lease, as quorate lease ls shows it.');
  }
  if (ifDecimal === undefined) return id;
  throw new InvalidArgumentError(
    `It could mean two leases: write ${formatLeaseId(id)} if it is hexadecimal, or ` +
      `${formatLeaseId(ifDecimal)} if it is decimal, as in a gateway's JSON.`,
  );
}

/** A fencing token. It may be a czxid, which ZooKeeper's tools write with `0x`. */
function readFence(text: string): number {
  return readCount(/^0x[\da-f]+$/i.test(text) ? String(BigInt(text)) : text);
}

/** A whole number, which may be negative. */
function readInteger(text: string): number {
  return text.startsWith('-') ? 0 - readWhole(text.slice(1)) : readWhole(text);
}

/** A whole number, at least 0. */
export function readWhole(text: string): number {
  const value = Number(text);
  if (!/^\d+$/.test(text) || !Number.isSafeInteger(value)) {
    throw new InvalidArgumentError('Expected a whole number.');
  }
  return value;
}

/**
 * A time in the past: an age (`90s`, `10m`, `2h`, `7d`), or an ISO 8601 date such as
 * `2026-11-20T06:00Z`. A time without a zone is local, a date without a time is UTC.
 * @returns milliseconds since 1970
 */
export function readSince(text: string): number {
  const ago = parseDuration(text);
  if (ago !== null) return Math.max(0, Date.now() - ago);
  const millis = /^\d{4}-\d{2}-\d{2}(T[\d:.]+(Z|[+-]\d{2}:\d{2})?)?$/.test(text)
    ? Date.parse(text)
    : Number.NaN;
  if (Number.isNaN(millis) || millis < 0) {
    throw new InvalidArgumentError('Expected a time such as 10m (ago) or 2026-11-20T06:00Z.');
  }
  return millis;
}

/** How long to keep something: `90s`, `10m`, `2h`, `7d`. @returns milliseconds */
export function readAge(text: string): number {
  const millis = parseDuration(text);
  if (millis) return millis;
  throw new InvalidArgumentError('Expected a time such as 90s, 10m, 2h or 7d.');
}

/** A size in bytes, or with a unit: `100MB`, `2GiB`. @returns bytes, at least `least` */
export function readSize(text: string, least: number): number {
  const bytes = parseSize(text);
  if (bytes !== null && bytes >= least) return bytes;
  throw new InvalidArgumentError(`Expected a size such as 100MB or 2GiB, or bytes from ${least}.`);
}

/** An argument with data, and whether it comes after `--`. If so, the text is taken literally. */
export interface DataArgument {
  readonly text: string;
  readonly isLiteral: boolean;
}

/** The kinds of parameters that several commands have. Times are milliseconds. */
export const kind = {
  /** An option without a value. */
  flag: kindOf<boolean>(),
  /** Any text, which may be empty. */
  text: kindOf<string>(),
  data: kindOf<DataArgument>((text, { isLiteral }) => ({ text, isLiteral })),
  name: kindOf(readName),
  names: kindOf(readList),
  whole: kindOf(readWhole),
  count: kindOf(readCount),
  integer: kindOf(readInteger),
  duration: kindOf(readDuration),
  age: kindOf(readAge),
  since: kindOf(readSince),
  leaseId: kindOf(readLeaseId),
  fence: kindOf(readFence),
};

/**
 * Returns the name and arguments of a child command.
 * @throws UsageError if one is not UTF-8, because Node cannot pass other bytes to a child process
 */
export function passable(args: readonly string[]): readonly string[] {
  const odd = args.findIndex((argument) => !argument.isWellFormed());
  if (odd === -1) return args;
  const what = odd === 0 ? 'the name of the command' : `argument ${odd} of the command`;
  throw new UsageError(`${what} is not UTF-8 and cannot be passed on: use a script`);
}

const keyName = 'QUORATE_FENCE_KEY';
const tokenName = 'QUORATE_FENCE_TOKEN';

/** The environment variables that pass a lock's key and fencing token to a child command. */
export function fenceEnvironment({ key, token }: Fence): Readonly<Record<string, string>> {
  return { [keyName]: String(key), [tokenName]: String(token) };
}

/**
 * The option `fence` for a write, if this process runs under `quorate lock` or `elect`, which put
 * the key and the fencing token into its environment.
 * @throws UsageError for an invalid token.
 */
export function heldFence(): { readonly fence?: Fence } {
  const key = process.env[keyName] ?? '';
  if (key === '') return {};
  const token = Number(process.env[tokenName]);
  if (Number.isSafeInteger(token) && token > 0) return { fence: { key, token } };
  throw new UsageError(`${keyName} is set, but ${tokenName} is not a valid token; unset both`);
}

/** The option that makes a write safe to repeat. */
export const idempotency = {
  '--idempotency-key <text>': kind.name(
    'write only once, even if the command is repeated within 24 hours',
  ),
};

/**
 * Removes the options whose value is undefined. The client library rejects an explicit undefined
 * for options such as the conditions of a write.
 */
export function defined<Options extends object>(
  options: Options,
): { [Name in keyof Options]?: Exclude<Options[Name], undefined> } {
  const entries = Object.entries(options).filter(([, value]) => value !== undefined);
  return Object.fromEntries(entries) as ReturnType<typeof defined<Options>>;
}

/** The options for the consistency of a read. */
export const freshness = {
  '--stale': kind.flag('read what this server has, without asking the leader', {
    conflicts: ['maxStaleness'],
  }),
  '--max-staleness <time>': kind.duration('like --stale, but at most this old'),
};

/** The read consistency that `--stale` and `--max-staleness` select. */
export function consistencyOf(given: Values<typeof freshness>): GetOptions['consistency'] {
  const { stale, maxStaleness } = given;
  if (stale) return 'stale';
  return maxStaleness === undefined ? 'linearizable' : { maxStalenessMillis: maxStaleness };
}
