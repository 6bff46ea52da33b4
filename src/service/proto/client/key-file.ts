/**
 * Reads the files that `quorate import` and the console take: the lines of an export
 * (key-lines.ts), and the output of `etcdctl get -w json`. An object has one line, or several if a
 * tool such as jq has indented it.
 *
 * Invariants: the size of an object and the number of its items are checked before it is parsed.
 * No key of an object is given out unless all its keys are valid.
 */

import { hasMoreItems, jsonValues } from '../../../core/base/encoding/json-text.ts';
import { commandBytesMax } from '../../../core/base/limits.ts';
import { splitLines } from '../../../core/base/text/lines.ts';
import { formatSize } from '../../../core/base/text/units.ts';
import { decodeUtf8 } from '../../../core/base/text/utf8.ts';
import type { LeaseId } from '../../model/lease-id.ts';
import { bytesOfBase64, type KeyLine, parseKeyLine } from './key-lines.ts';

/** The largest object. JSON may write one byte as six, and a line also has field names. */
const objectBytesMax = 7 * commandBytesMax;

/** The most items of an object of etcdctl, which has up to seven for a key. Parsing them takes
 * about 150 MiB. */
const etcdItemsMax = 2_000_000;

/** The most items of a line of an export, which has six fields at most. */
const lineItemsMax = 100;

const splitAdvice = 'if it is from etcdctl, get one prefix at a time, or use quorate mirror';

/** A key of a file. */
export interface FileKey extends KeyLine {
  /** The line on which its object begins, from 1. */
  readonly line: number;
}

/** Why a file cannot be read further. All keys before its `line` have been given out. */
export class KeyFileError extends Error {
  override readonly name = 'KeyFileError';
  readonly line: number;

  constructor(line: number, message: string) {
    super(message);
    this.line = line;
  }
}

/** Yields the keys of a file, and reads only as fast as they are taken. @throws KeyFileError */
export async function* readKeyFile(
  input: AsyncIterable<Uint8Array>,
): AsyncGenerator<FileKey, void, undefined> {
  const tooLong = () => new Error(`it has more than ${formatSize(objectBytesMax)}; ${splitAdvice}`);
  /** The lines of the object that begins at `line`. */
  let parts: string[] = [];
  let [line, size] = [1, 0];
  try {
    for await (const bytes of splitLines(input, objectBytesMax, tooLong)) {
      parts.push(textOf(bytes));
      size += bytes.length;
      if (size > objectBytesMax || parts.length > etcdItemsMax) throw tooLong();
      if (parts[0] === '{' && parts.at(-1) !== '}') continue;
      for (const { key, value, lease } of keysIn(parts.join('\n'))) {
        yield { key, value, lease, line };
      }
      line += parts.length;
      [parts, size] = [[], 0];
    }
    if (parts.length > 0) throw new Error('the file ends within this object');
  } catch (error) {
    throw new KeyFileError(line, (error as Error).message);
  }
}

/** The text of a line, without the byte order mark and the carriage return of Windows. */
function textOf(bytes: Uint8Array): string {
  const text = decodeUtf8(bytes);
  if (text !== null) return text.replace(/^\ufeff/, '').trimEnd();
  const isUtf16 = (bytes[0] ?? 0) + (bytes[1] ?? 0) === 0xff + 0xfe;
  throw new Error(isUtf16 ? 'it is UTF-16: save the file as UTF-8' : 'it is not UTF-8');
}

function keysIn(text: string): readonly KeyLine[] {
  if (text === '') return [];
  if (/^\s*\[/.test(text)) {
    const advice = "jq -c '.[]' writes its items in that way";
    throw new Error(`it is a JSON array, but an export has one object on each line: ${advice}`);
  }
  // Tools may have sorted the fields.
  if (/^\s*\{\s*"(?:header|kvs|count)"/.test(text)) return keysOfEtcdctl(text);
  if (hasMoreItems(text, lineItemsMax)) {
    throw new Error('it has nested or too many fields for a line such as {"key":"a","value":"b"}');
  }
  return [parseKeyLine(text)];
}

/** Parses etcd's RangeResponse as Go writes it: with bytes in base64, and without empty fields. */
function keysOfEtcdctl(text: string): readonly KeyLine[] {
  if (hasMoreItems(text, etcdItemsMax)) throw new Error(`it has too many keys; ${splitAdvice}`);
  const { kvs = [], count = 0, more } = responseIn(text);
  if (!Array.isArray(kvs)) throw new Error('"kvs" is not a list');
  if (kvs.length === 0 && Number(count) > 0) {
    throw new Error('it has only the number of keys: run etcdctl get without --count-only');
  }
  if (more === true) throw new Error('it lacks keys of its range: run etcdctl get without --limit');
  const keys = kvs.map((entry, at): KeyLine => {
    const { key, value = '', lease = 0 } = Object(entry);
    const bytes = bytesOfBase64(key, `the key of entry ${at + 1}`);
    if (bytes.length === 0) throw new Error(`the key of entry ${at + 1} is empty`);
    const data = bytesOfBase64(value, `the value of entry ${at + 1}`);
    return { key: bytes, value: data, lease: leaseOf(lease) };
  });
  // An empty value looks like one that was left out. Importing the latter would empty the keys.
  if (keys.length === 0 || keys.some(({ value }) => value.length > 0)) return keys;
  throw new Error(
    'none of its keys has a value: run etcdctl get without --keys-only; ' +
      'if all values are empty, write lines such as {"key":"a","value":""}',
  );
}

function responseIn(text: string): Readonly<Partial<Record<'kvs' | 'count' | 'more', unknown>>> {
  let values: readonly unknown[];
  try {
    values = jsonValues(text, 1);
  } catch (error) {
    const what = 'it begins like the output of etcdctl get -w json, but is not one JSON object';
    throw new Error(`${what}: ${(error as Error).message}`);
  }
  const response = Object(values[0]);
  const other = Object.keys(response).find((name) => !/^(?:header|kvs|more|count)$/.test(name));
  if (other === undefined) return response;
  throw new Error(`etcdctl get -w json writes no field ${JSON.stringify(other.slice(0, 40))}`);
}

/** The id of a lease. `jsonValues` has turned a long number into a string. */
function leaseOf(lease: unknown): LeaseId {
  if (Number.isSafeInteger(lease)) return lease as number;
  if (typeof lease !== 'string' || !/^-?\d{1,19}$/.test(lease)) {
    throw new Error('"lease" is not a whole number, or a tool has rounded it');
  }
  return Number.isSafeInteger(Number(lease)) ? Number(lease) : BigInt(lease);
}
