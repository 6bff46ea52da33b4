/**
 * Checks the options and other arguments that a program passes to the library, each by a
 * schema of valibot. Plain JavaScript programs may pass anything. A wrong argument is rejected with
 * BAD_REQUEST and one line that contains its name, what it must be, and what it is.
 *
 * The message of a schema says what the value must be: `v.string('text')`. A hint for wrong objects
 * may follow after a semicolon. Two kinds of message are used unchanged: a message that begins with
 * `must`, and the message of an error that a transformation throws (`wrong`).
 *
 * Invariant: every value is read only once, and exactly the checked value is used. So an object
 * that changes meanwhile, or returns something else each time, cannot bypass a check.
 */

import * as v from 'valibot';
import { QuorateError } from './errors.ts';
import { nearName } from './text/near-name.ts';
import { oneLine } from './text/one-line.ts';

/** Error messages quote at most this many bytes of a text that the caller has passed. */
const shownBytesMax = 60;

/** One fault in an argument: its message, and its path within the argument, such as
 * `.do[0].lease`. */
interface Problem {
  readonly path: string;
  readonly message: string;
}

/** Reports wrong arguments. */
class ArgumentError extends QuorateError {
  readonly #problems: readonly Problem[];

  constructor(problems: readonly Problem[]) {
    super('BAD_REQUEST', problems.map(lineOf).join('; '));
    this.#problems = problems;
  }

  /** Converts an error that was thrown while the property or array item `name` was checked to a
   * list of problems, and puts `name` in front of their paths. A `QuorateError` that is not about
   * arguments is thrown again. */
  static problemsOf(error: unknown, name: string | number): readonly Problem[] {
    const part = typeof name === 'number' ? `[${name}]` : name && `.${name}`;
    if (error instanceof ArgumentError) {
      return error.#problems.map(({ path, message }) => ({ path: part + path, message }));
    }
    if (error instanceof QuorateError) throw error;
    return [{ path: part, message: `cannot be read: ${messageOf(error)}` }];
  }
}

/** Puts the path in front of a message. An option is named without `options.`. */
function lineOf({ path, message }: Problem): string {
  const name = path.replace(/^\.(options\.)?/, '');
  if (/^(?:must|has|is|cannot) /.test(message)) return `${name} ${message}`.trimStart();
  return name === '' || name === 'options' ? message : `${name}: ${message}`;
}

/** Creates the error that a schema's transformation throws to reject the value being checked, or
 * its property `name`. The value's name is later put in front of a message that begins with `must`,
 * `has`, `is` or `cannot`. */
export function wrong(message: string, name = ''): QuorateError {
  return new ArgumentError([{ path: name && `.${name}`, message }]);
}

/** Checks a value against a schema, and returns the converted value.
 * @param name the value's property name or index in its parent, for the error message */
export function take<Out>(
  schema: v.GenericSchema<unknown, Out>,
  value: unknown,
  name: string | number,
): Out {
  try {
    const { success, output, issues } = v.safeParse(schema, value);
    if (success) return output;
    throw wrong(mustBe(issues[0].message, value));
  } catch (error) {
    throw new ArgumentError(ArgumentError.problemsOf(error, name));
  }
}

/** Builds the error text "must be …, not …" from the message of the schema that rejected
 * `value`. */
function mustBe(message: string, value: unknown): string {
  if (message.startsWith('must ')) return message;
  const [wants, hint] = message.split('; ');
  const help = hint !== undefined && value !== null && typeof value === 'object' ? `: ${hint}` : '';
  return `must be ${wants}, not ${described(value)}${help}`;
}

/** A schema that accepts exactly one of the given strings. */
export function oneOf<const Choice extends string>(choices: readonly Choice[]) {
  return v.picklist(choices, `one of ${choices.map((choice) => `'${choice}'`).join(', ')}`);
}

/** A schema that accepts the whole numbers from `least` to `most`, both included. */
export function wholeFrom(least: number, most: number = Number.MAX_SAFE_INTEGER) {
  const end = most === Number.MAX_SAFE_INTEGER ? 'on' : `to ${most}`;
  const wants = `a whole number${least === Number.MIN_SAFE_INTEGER ? '' : ` from ${least} ${end}`}`;
  const isInRange = (given: number) =>
    Number.isSafeInteger(given) && given >= least && given <= most;
  const noNegativeZero = v.transform((number: number) => number + 0);
  return v.pipe(v.number(wants), v.check(isInRange, wants), noNegativeZero);
}

/** A schema that accepts whole numbers from 0 on. */
export const whole = wholeFrom(0);

/** A schema that accepts whole numbers from 1 on. */
export const count = wholeFrom(1);

/** A schema that accepts any string. */
export const text = v.string('text');

/** A schema that accepts a boolean. */
export const flag = v.boolean('true or false');

/** A schema that accepts any function, such as a callback that the caller passes. */
export function callback<Callback>() {
  return v.custom<Callback>((value) => typeof value === 'function', 'a function');
}

/** A schema that accepts an object of any class whose members have the given `typeof` types. The
 * object is passed on without a copy. */
export function having<T extends object>(
  wants: string,
  members: { readonly [Name in keyof T]?: 'function' | 'boolean' | 'number' | 'string' | 'object' },
) {
  const types = Object.entries(members);
  const hasMembers = (value: unknown) =>
    typeof value === 'object' &&
    value !== null &&
    types.every(([name, type]) => typeof Reflect.get(value, name) === type);
  return v.custom<T>(hasMembers, wants);
}

/** A schema for an array. Unlike `v.array`, this schema stops at the first wrong item, because a
 * batch of records has many items. It also adds the index to errors that an item's schema
 * throws. */
export function listOf<In, Out>(item: v.GenericSchema<In, Out>, wants = 'an array') {
  return v.pipe(
    v.custom<readonly In[]>(Array.isArray, wants),
    v.transform((list) => Array.from(list, (each, index) => take(item, each, index))),
  );
}

/** The schemas of an object's properties. A `v.exactOptional` property may be omitted, but not be
 * undefined. So a variable that was never set cannot remove a condition, a lease or a bound. */
type Entries = Readonly<Record<string, v.GenericSchema & { readonly default?: unknown }>>;

/** The converted object, with defaults for omitted properties. */
type Output<Of extends Entries> = {
  readonly [Name in keyof Of]:
    | v.InferOutput<Of[Name]>
    | (Of[Name] extends { type: 'exact_optional'; default: undefined } ? undefined : never);
};

/** Whether two object types are equal. Assignability alone would overlook an optional property. */
type IsSame<A, B> = [A, keyof A, B, keyof B] extends [B, keyof B, A, keyof A] ? true : false;

/** Makes the compiler check that the entries accept exactly what the type `T` declares. */
type Declared<T, Of extends Entries> =
  IsSame<T, v.InferInput<v.ObjectSchema<Of, undefined>>> extends true ? unknown : { mustAccept: T };

/** Makes a schema for an object of type `T` that rejects unknown properties. Call it as
 * `objectOf<T>()(entries)`: TypeScript cannot take `T` explicitly and infer `Of` in one call. */
export function objectOf<T extends object>() {
  return <Of extends Entries>(entries: Of & Declared<T, Of>) => plainObject<T, Of>(entries);
}

/** Makes a function that checks the options argument of a library call, and fills in defaults. The
 * argument may be undefined, or an object as for `objectOf`. */
export function optionsOf<T extends object>() {
  return <Of extends Entries>(entries: Of & Declared<T, Of>) => {
    const options = plainObject<T, Of>(entries);
    let defaults: Output<Of> | undefined;
    const read = (given: T | undefined): Output<Of> => {
      if (given !== undefined) return take(options, given, 'options');
      defaults ??= Object.freeze(take(options, {}, 'options'));
      return defaults;
    };
    return Object.assign(read, { names: Object.keys(entries) });
  };
}

/** A schema for a plain object with exactly these properties. valibot's `v.strictObject` does not
 * fit: it reports only one unknown name, and rejects inherited names. It also checks defaults like
 * given values, but our defaults are often out of range to mean "none", such as a limit of 0. */
function plainObject<T, Of extends Entries>(entries: Of): v.GenericSchema<T, Output<Of>> {
  const schemas = new Map(Object.entries(entries));
  const names = Object.keys(entries);
  const defaults = Object.fromEntries(names.map((name) => [name, entries[name]?.default]));
  const needed = names.filter((name) => !entries[name]?.type.endsWith('optional'));
  const readProperties = v.transform((given: T) => {
    const read = { ...defaults };
    const problems: Problem[] = [];
    for (const name in given) {
      const schema = schemas.get(name);
      if (schema === undefined) {
        // Some programs add properties to `Object.prototype`. Reporting inherited names as unknown
        // options would make every call of such a program fail.
        if (!Object.hasOwn(given as object, name)) continue;
        problems.push({ path: '', message: unknownProperty(name, entries) });
        continue;
      }
      try {
        const value = given[name];
        if (value !== undefined) read[name] = take(schema, value, '');
        else if (schema.type === 'exact_optional') throw wrong(mustNotBeUndefined);
      } catch (error) {
        problems.push(...ArgumentError.problemsOf(error, name));
      }
    }
    if (problems.length > 0) throw new ArgumentError(problems);
    const missing = needed.find((name) => read[name] === undefined);
    if (missing !== undefined) throw wrong('is missing', missing);
    return read as Output<Of>;
  });
  return v.pipe(v.custom<T>(isPlain, `an object of ${names.join(', ')}`), readProperties);
}

const mustNotBeUndefined = 'must not be undefined: omit it instead';

function unknownProperty(name: string, entries: Entries): string {
  const names = Object.keys(entries);
  // The unknown name may be a value of another option: for `stale: true`, suggest `consistency:
  // 'stale'`. valibot's `expects` lists the allowed strings of a schema in quotes.
  const owner = names.find((each) => entries[each]?.expects.includes(`"${name}"`));
  if (owner === undefined) return unknownOption(name, names);
  return `there is no option "${name}"; did you mean "${owner}: '${name}'"?`;
}

/** Returns the message for an unknown option, with the name that was probably meant. */
export function unknownOption(name: string, known: readonly string[]): string {
  const near = nearName(name, known);
  const help = near === null ? ` (known: ${known.join(', ')})` : `; did you mean "${near}"?`;
  return `there is no option "${oneLine(name, shownBytesMax)}"${help}`;
}

/** Whether the value is a plain object, even from another JavaScript context. Instances of classes
 * are rejected, because no options could be read from an object such as a promise or a map. */
export function isPlain(value: unknown): value is object {
  if (typeof value !== 'object' || value === null || Array.isArray(value)) return false;
  const prototype: unknown = Object.getPrototypeOf(value);
  if (prototype === Object.prototype || prototype === null) return true;
  return Object.getPrototypeOf(prototype) === null;
}

/** Describes a value in a word or two. */
function described(value: unknown): string {
  switch (typeof value) {
    case 'string':
      return `"${oneLine(value, shownBytesMax)}"`;
    case 'bigint':
      return `the bigint ${oneLine(String(value), shownBytesMax)}`;
    case 'symbol':
    case 'function':
      return `a ${typeof value}`;
    case 'object':
      return value === null ? 'null' : classOf(value);
    default:
      return String(value);
  }
}

function classOf(value: object): string {
  let name: unknown;
  try {
    name = value.constructor?.name;
  } catch {
    // A proxy or a getter has thrown. The value is then described as just "an object".
  }
  if (typeof name !== 'string' || name === '' || name === 'Object') return 'an object';
  return `${/^[AEIOU]/i.test(name) ? 'an' : 'a'} ${oneLine(name, shownBytesMax)}`;
}

function messageOf(error: unknown): string {
  return oneLine(error instanceof Error ? error.message : typeof error, 4 * shownBytesMax);
}
