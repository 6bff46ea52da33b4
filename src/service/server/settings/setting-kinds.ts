/**
 * The kinds of values that settings have. Each has a schema that reads a value as people write it,
 * and the words that the help and the reference page use for it.
 */

import * as v from 'valibot';
import { isPlain } from '../../../core/base/arguments.ts';
import { addressesMax } from '../../../core/base/encoding/address-list.ts';
import {
  type Address,
  formatAddress,
  isWildcardHost,
  parseTypedAddress,
} from '../../../core/base/encoding/addresses.ts';
import {
  formatDuration,
  formatSize,
  parseDuration,
  parseSize,
} from '../../../core/base/text/units.ts';
import { type Tags, whyNoTags } from '../../../core/wire/status/tags.ts';

/** A kind of value that a setting can have, such as a duration or a file: how it is parsed, and how
 * the help shows it. */
export interface SettingKind<Value> {
  /** Stands for the value in the help, such as `time`; null: the flag takes no value. */
  readonly placeholder: string | null;
  /** The limits of the value, such as `1 to 99`. */
  readonly range?: string;
  /** All allowed values, for a kind of setting that has only a few. */
  readonly choices?: readonly string[];
  /** Reads text from a flag or a variable, or any value from YAML or a program. The published
   * types cannot name valibot, because it is not installed with the package. @internal */
  readonly schema: v.GenericSchema<unknown, Value>;
}

/** The default port for servers and clients. */
export const portDefault = 5555;

const anyText = v.pipe(v.unknown(), v.transform(String));
const trimmed = v.pipe(v.string(), v.trim());

/** Wraps a schema for text, so that it takes any value, converted to text. Its error message quotes
 * that text, and continues with `complaint`.
 * @internal */
export function quoting<Value>(complaint: string, schema: v.GenericSchema<string, Value>) {
  const withMessage = v.lazy((text) => v.message(schema, `"${text}" ${complaint}`));
  return v.pipe(anyText, withMessage);
}

/** Text that matches a pattern. @param what such as `a name` */
export function text(placeholder: string, what: string, pattern: RegExp): SettingKind<string> {
  const schema = v.pipe(v.string(), v.regex(pattern));
  return { placeholder, schema: quoting(`is not ${what} (${pattern.source})`, schema) };
}

/** The name of a server, a cluster or a zone. */
export const name = text('name', 'a name', /^[\w.-]{1,64}$/);

/** The path of a file. */
export const file = path('file', 'a file');

/** The path of a directory. */
export const directory = path('dir', 'a directory');

function path(placeholder: string, what: string): SettingKind<string> {
  const { schema } = text(placeholder, what, /^.{1,4096}$/s);
  const notStandardInput = `"-" is not ${what}: give a path`;
  return { placeholder, schema: v.pipe(schema, v.notValue('-', notStandardInput)) };
}

/** The location of backups: an `s3://` URL or a directory. Other URLs are rejected, because they
 * would be taken for directories. */
export const location: SettingKind<string> = {
  placeholder: 'location',
  schema: quoting(
    'is neither s3://bucket/prefix nor a directory',
    v.pipe(v.string(), v.regex(/^(?:s3:\/\/[\w.-]+(?:\/.*)?|(?!-$|\w+:\/).+)$/)),
  ),
};

/** A revision, or a time that means the same on every machine. */
export const pointInTime: SettingKind<string> = {
  placeholder: 'point',
  schema: quoting(
    'is neither a revision nor a time such as 2026-11-20T06:00:00Z',
    v.union([v.pipe(v.string(), v.regex(/^[1-9]\d{0,15}$/)), v.pipe(v.string(), v.isoTimestamp())]),
  ),
};

/** A host name, an address or `*`, in lower case. */
export const hostPattern: SettingKind<string> = {
  placeholder: 'name',
  schema: v.pipe(
    text('name', 'a host name, an address or *', /^(?:[\w.:-]{1,253}|\*)$/).schema,
    v.toLowerCase(),
  ),
};

/** A boolean setting. It accepts true, 1, yes and on, or false, 0, no and off. */
export const yesOrNo: SettingKind<boolean> = {
  placeholder: null,
  schema: quoting(
    'is neither yes nor no (1 or 0)',
    v.pipe(
      v.string(),
      v.parseBoolean({ truthy: ['true', '1', 'yes', 'on'], falsy: ['false', '0', 'no', 'off'] }),
    ),
  ),
};

/** A setting whose value is one of `choices`, in upper or lower case. */
export function oneOf<Choice extends string>(
  placeholder: string,
  choices: readonly Choice[],
): SettingKind<Choice> {
  const complaint = `is unknown; it should be one of ${choices.join(', ')}`;
  const schema = v.pipe(v.string(), v.toLowerCase(), v.picklist(choices));
  return { placeholder, choices, schema: quoting(complaint, schema) };
}

/** A schema that reads text as a whole number from `min` to `max`.
 * @param parse returns null for text that is no such number */
function numberIn(min: number, max: number, parse: (text: string) => number | null) {
  const number = v.pipe(v.number(), v.integer(), v.minValue(min), v.maxValue(max));
  return v.pipe(trimmed, v.nonEmpty(), v.transform(parse), number);
}

/** A whole number. */
export function whole(min: number, max: number): SettingKind<number> {
  const range = `${min} to ${max}`;
  const schema = quoting(`is not a whole number from ${range}`, numberIn(min, max, Number));
  return { placeholder: 'n', range, schema };
}

/** A number of servers, or `srv` for the number of SRV records. */
export const serverCount: SettingKind<number | 'srv'> = {
  ...whole(1, 99),
  schema: v.lazy((raw) => (raw === 'srv' ? v.literal('srv') : whole(1, 99).schema)),
};

/** A command for the shell. An error does not quote it, since it may contain a password. */
export const shellCommand: SettingKind<string> = {
  placeholder: 'command',
  schema: v.message(
    v.pipe(v.string(), v.regex(/^\s*[^\s\0][^\0]*$/)),
    'give a command as one text (is a variable not set?)',
  ),
};

/** A time in milliseconds, or with a unit, such as 6h. */
export function duration(min: number, max: number): SettingKind<number> {
  const range = `${formatDuration(min)} to ${formatDuration(max)}`;
  const millis = numberIn(min, max, (text) => parseDuration(text, 1));
  const schema = quoting(`is not a time from ${range} (units: ms, s, m, h, d)`, millis);
  return { placeholder: 'time', range, schema };
}

/** A number of `unitBytes`, or a size with a unit, such as 2GiB. */
export function size(min: number, max: number, unitBytes = 1): SettingKind<number> {
  const range = `${formatSize(min * unitBytes)} to ${formatSize(max * unitBytes)}`;
  const units = numberIn(min, max, (text) => parseSize(text, unitBytes));
  const schema = quoting(`is not a size from ${range} (units: KiB, MiB, GiB, MB, GB)`, units);
  return { placeholder: unitBytes === 1 ? 'size' : 'n', range, schema };
}

const commaSeparated = v.pipe(
  v.unknown(),
  v.transform((raw): unknown[] => {
    const parts = [raw].flat().flatMap((each) => String(each).split(','));
    return parts.map((part) => part.trim());
  }),
);

/** A list, or text with commas. @param plural names the items in an error about their number */
export function listOf(
  item: SettingKind<string>,
  most = Number.POSITIVE_INFINITY,
  plural = 'values',
): SettingKind<readonly string[]> {
  return {
    placeholder: `${item.placeholder},...`,
    schema: v.pipe(
      commaSeparated,
      v.maxLength(most, ({ received }) => `${received} ${plural}, at most ${most}`),
      v.array(item.schema),
    ),
  };
}

/** The tags of a server: names with their values, or text such as `http=8080,version=2`. */
export const tags: SettingKind<Tags> = {
  placeholder: 'name=value,...',
  schema: v.pipe(
    v.unknown(),
    v.rawTransform(({ dataset: { value }, addIssue, NEVER }) => {
      const read = isPlain(value) ? { ...value } : tagsIn(value);
      const error = typeof read === 'string' ? read : whyNoTags(read);
      if (error === null) return Object.freeze(read) as Tags;
      addIssue({ message: error });
      return NEVER;
    }),
  ),
};

/** Reads `name=value,…`. @returns the names and values, or an error in one line */
function tagsIn(given: unknown): Readonly<Record<string, string>> | string {
  const pairs = typeof given === 'string' ? given.split(',') : [''];
  const found = new Map<string, string>();
  for (const pair of pairs) {
    const [, name, value = ''] = /^\s*([^=]*)=(.*)$/s.exec(pair) ?? [];
    if (name === undefined) return 'give names with values, such as http=8080,version=2';
    if (found.has(name)) return 'a name is given twice';
    found.set(name, value);
  }
  return Object.fromEntries(found);
}

const accountNames = listOf(
  text('name', "an account's name or uid", /^\w[\w.@$\\-]{0,255}$/),
  64,
  'accounts',
);

/** Accounts of this machine, or one of the words `all` and `none`. */
export const accounts: SettingKind<readonly string[]> = {
  ...accountNames,
  schema: v.pipe(
    accountNames.schema,
    v.check(
      (names) => names.length === 1 || !names.some((one) => one === 'all' || one === 'none'),
      'give either accounts, or all, or none',
    ),
  ),
};

/** A schema that reads text as a host and a port.
 * @param defaults for the parts that the text omits */
function address(defaults: Parameters<typeof parseTypedAddress>[1]) {
  return v.rawTransform<string, Address>(({ dataset, addIssue, NEVER }) => {
    const parsed = parseTypedAddress(dataset.value, defaults);
    if (parsed.ok) return parsed.address;
    addIssue({ message: parsed.error });
    return NEVER;
  });
}

/** An address to listen on. The type is spelled out, because it is part of the public
 * `ServerConfig`, and `Address` is not public.
 * @param port the default port */
export function listener(port: number): SettingKind<Readonly<{ host: string; port: number }>> {
  const noTls = 'https:// does not turn TLS on: write host:port, and see tls and cert-file';
  const schema = v.pipe(
    anyText,
    v.check((text) => !/^\s*https:\/\//i.test(text), noTls),
    address({ host: '127.0.0.1', port }),
  );
  return { placeholder: 'host:port', schema };
}

/** Several addresses to listen on. @param port the default */
export function listeners(port: number): SettingKind<readonly string[]> {
  const { placeholder, schema } = listener(port);
  return listOf({ placeholder, schema: v.pipe(schema, v.transform(formatAddress)) });
}

const reachable = v.pipe(
  v.string(),
  address({ port: 0 }),
  v.check(({ host }) => !isWildcardHost(host)),
  v.transform(formatAddress),
);

/** Addresses that others can connect to; port 0: that of `listen`. */
export const advertised = listOf(
  {
    placeholder: 'host:port',
    schema: quoting(
      'is only an address to listen on: give one that others can connect to',
      reachable,
    ),
  },
  addressesMax,
  'addresses',
);

/** Addresses of other servers. An empty list is an error, because the server would create a new
 * cluster by accident. */
export const peers: SettingKind<readonly string[]> = {
  placeholder: 'host:port,...',
  schema: v.pipe(
    v.unknown(),
    v.check(
      (raw) => !Array.isArray(raw) || raw.every((one) => typeof one === 'string'),
      'each address must be text, such as 10.0.0.4:5555',
    ),
    commaSeparated,
    v.filterItems((one) => one !== ''),
    v.nonEmpty(
      'it is empty (is a variable not set?): give host:port, or omit it to create a cluster',
    ),
    v.array(v.pipe(v.string(), address({ host: '127.0.0.1', port: portDefault }))),
    v.transform((addresses) => addresses.map(formatAddress)),
  ),
};
