/**
 * Turns a program's data into a flat list of JSON tokens, and back. It works in slices, because a
 * large state must not block the event loop. `v8.serialize` has no slices, and gives different
 * bytes for equal values; JSON alone would silently turn a `Map` into an empty object.
 *
 * Invariant: a value that is read back behaves like the original, including the order of keys and
 * objects that appear twice. Anything else is rejected. The tokens are stored, and must not change.
 */

import { invalidInput } from '../../core/base/errors.ts';
import { hiddenPartOf } from '../../service/client/support/hidden-parts.ts';

/** A value that JSON has, or a type with one argument: for a container, its number of items. */
export type Token = string | number | boolean | null | readonly [string, (string | number)?];

/** How to take a container apart, and to build it again. Keys and values alternate in `items`. */
interface Container<Value> {
  readonly tag: string;
  items(value: Value): readonly unknown[];
  create(): Value;
  add(value: Value, item: unknown, key: unknown): unknown;
  readonly hasKeys?: true;
}

function itemsOfPairs(pairs: Iterable<readonly [unknown, unknown]>): readonly unknown[] {
  const items: unknown[] = [];
  for (const [key, item] of pairs) items.push(key, item);
  return items;
}

const object: Container<Record<string, unknown>> = {
  tag: 'o',
  hasKeys: true,
  items: (value) => itemsOfPairs(Object.entries(value)),
  create: () => ({}),
  add: (value, item, key) => {
    // An assignment to this key would replace the prototype.
    if (key !== '__proto__') return Reflect.set(value, key as string, item);
    const property = { value: item, enumerable: true, writable: true, configurable: true };
    return Object.defineProperty(value, key, property);
  },
};

const map: Container<Map<unknown, unknown>> = {
  tag: 'm',
  hasKeys: true,
  items: itemsOfPairs,
  create: () => new Map(),
  add: (value, item, key) => value.set(key, item),
};

const array: Container<unknown[]> = {
  tag: 'a',
  items: (value) => value,
  create: () => [],
  add: (value, item) => value.push(item),
};

const set: Container<Set<unknown>> = {
  tag: 's',
  items: (value) => [...value],
  create: () => new Set(),
  add: (value, item) => value.add(item),
};

/** The containers by the name of their class, which is the same in all JavaScript contexts. */
const containers = new Map<string | undefined, Container<unknown>>([
  ['Object', object],
  [undefined, { ...object, tag: 'p', create: () => Object.create(null) }],
  ['Map', map],
  ['Array', array],
  ['Set', set],
]);

const containersByTag = new Map([...containers.values()].map((each) => [each.tag, each]));

/** Reads the tokens of all other types. */
const leaves = new Map<string, (text: string) => unknown>([
  ['undefined', () => undefined],
  ['number', Number],
  ['bigint', BigInt],
  ['Date', (text) => new Date(Number(text))],
  ['Buffer', (text) => Buffer.from(text, 'base64')],
  ['Uint8Array', (text) => new Uint8Array(Buffer.from(text, 'base64'))],
]);

/** What a token counts towards a slice besides its text: about as long as it takes to encode. */
const tokenWeight = 16;

/** Takes a value apart. The value must not change before the last slice. */
export class ValueWriter {
  readonly #what: string;
  readonly #isState: boolean;
  readonly #open: { readonly items: readonly unknown[]; at: number }[];
  readonly #numbers = new Map<unknown, number>();

  /** @param what names the value in errors
   * @param isState the value lives on beside its copies, so a getter would make them differ */
  constructor(value: unknown, what: string, isState = false) {
    this.#what = what;
    this.#isState = isState;
    this.#open = [{ items: [value], at: 0 }];
  }

  /** The next tokens, of about `weightMax` characters; none at the end. @throws BAD_REQUEST */
  slice(weightMax: number): Token[] {
    const tokens: Token[] = [];
    for (
      let weight = 0, top = this.#open.at(-1);
      top && weight < weightMax;
      top = this.#open.at(-1)
    ) {
      if (top.at >= top.items.length) this.#open.pop();
      else {
        const token = this.#tokenOf(top.items[top.at++]);
        const text = Array.isArray(token) ? token[1] : token;
        weight += tokenWeight + (typeof text === 'string' ? text.length : 0);
        tokens.push(token);
      }
    }
    return tokens;
  }

  #tokenOf(value: unknown): Token {
    const type = typeof value;
    if (type === 'string' || type === 'boolean' || value === null) return value as Token;
    if (type === 'undefined') return [type];
    if (Object.is(value, -0)) return [type, '-0'];
    if (Number.isFinite(value)) return value as number;
    if (type === 'number' || type === 'bigint') return [type, String(value)];
    const known = this.#numbers.get(value);
    if (known !== undefined) return ['r', known];
    this.#numbers.set(value, this.#numbers.size);
    const name = classOf(value);
    const container = containers.get(name);
    const isPlain = container !== undefined || leaves.has(name as string);
    let flaw = isPlain ? hiddenPartOf(value as object) : null;
    if (this.#isState && container?.items === object.items && !hasOnlyData(value as object)) {
      flaw = 'a getter, or a property that is not enumerable';
    }
    if (flaw) throw invalidInput(`${this.#what} contains ${flaw}, which a copy would not have`);
    if (container !== undefined) {
      const items = container.items(value);
      this.#open.push({ items, at: 0 });
      return [container.tag, items.length];
    }
    if (name === 'Date') return [name, String(Number(value))];
    if (name === 'Buffer' || name === 'Uint8Array') {
      const { buffer, byteOffset, length } = value as Uint8Array;
      return [name, Buffer.from(buffer, byteOffset, length).toString('base64')];
    }
    const allowed = 'use plain objects, arrays, Map, Set, Date, Uint8Array and primitive values';
    throw invalidInput(`${this.#what} contains a value of the class ${name}: ${allowed}`);
  }
}

/** The name of a value's class; undefined: the value has no prototype. An object that inherits from
 * another object has no class of its own, and a copy would lack what it inherits. */
function classOf(value: unknown): string | undefined {
  const prototype = Object.getPrototypeOf(value);
  if (prototype === null) return undefined;
  return prototype.constructor?.prototype === prototype ? prototype.constructor.name : 'unknown';
}

function hasOnlyData(value: object): boolean {
  return Object.getOwnPropertyNames(value).every((key) => {
    const property = Object.getOwnPropertyDescriptor(value, key);
    return property?.enumerable === true && 'value' in property;
  });
}

/** Builds a value from its tokens. */
export class ValueReader {
  readonly #root: unknown[] = [];
  readonly #open = [
    {
      container: array as Container<unknown>,
      value: this.#root as unknown,
      left: 1,
      key: null as unknown,
    },
  ];
  readonly #objects: unknown[] = [];

  get isDone(): boolean {
    return this.#open.length === 0;
  }

  get value(): unknown {
    if (!this.isDone) throw invalidInput('the value is not complete');
    return this.#root[0];
  }

  add(tokens: readonly Token[]): this {
    for (const token of tokens) {
      const top = this.#open.at(-1);
      if (top === undefined) throw invalidInput('the value has too many parts');
      top.left -= 1;
      if (top.left === 0) this.#open.pop();
      const item = typeof token === 'object' && token !== null ? this.#valueOf(token) : token;
      if (top.container.hasKeys && top.left % 2 === 1) top.key = item;
      else top.container.add(top.value, item, top.key);
    }
    return this;
  }

  #valueOf([tag, argument]: Extract<Token, object>): unknown {
    if (tag === 'r') return this.#objects[argument as number];
    const container = containersByTag.get(tag);
    const read = container?.create ?? leaves.get(tag);
    if (read === undefined) throw invalidInput('the value has an unknown type');
    const value = read(argument as string);
    if (typeof value === 'object') this.#objects.push(value);
    if (container && argument !== 0) {
      this.#open.push({ container, value, left: argument as number, key: null });
    }
    return value;
  }
}

/** All tokens of a value at once. @param what names the value in errors */
export function tokensOf(value: unknown, what: string): readonly Token[] {
  return new ValueWriter(value, what).slice(Number.POSITIVE_INFINITY);
}

/** The value of a complete list of tokens. */
export function valueOfTokens(tokens: readonly Token[]): unknown {
  return new ValueReader().add(tokens).value;
}
