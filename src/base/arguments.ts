/**
 * Checks the options and other arguments that a program passes to the library, each by a
 * schema of valibot. Plain JavaScript programs may pass anything. A wrong argument is rejected with
 * BAD_REQUEST and one line that contains its name, what it must be, and what it is.
 *
 * Invariant: every value is read only once, and exactly the checked value is used. So an object
 * that changes meanwhile, or returns something else each time, cannot bypass a check.
 */

import * as v from 'valibot';
import { QuorateError } from './errors.js';
import { nearName } from './near-name.js';
import { oneLine } from './one-line.js';

/** Longest quotation of a program's text in an error, bytes. */
const shownBytesMax = 60;

/** The name of the options object as a whole. Errors name a single option without it. */
const optionsName = 'options';

/** Checks and converts a value. */
interface Reading<Out> extends v.GenericSchema<unknown, Out> {
  /** The expected value, in the words of error messages: `a whole number from 1 on`. */
  readonly wants: string;
  /** The allowed words, for a kind that has such a list. */
  readonly choices?: readonly string[];
  /** A hint for errors about an object of another kind. */
  readonly hint?: string | undefined;
}

/** A kind of argument. `In` is its declared type, `Out` is what the library uses. */
export interface Kind<In, Out = In> extends Reading<Out> {
  /** Never set. It makes the compiler check that `In` and the type in the call's declaration are
   * identical. */
  readonly declared?: (value: In) => In;
}

/** Whether a property may be omitted. An `optional` one may also be undefined. A `stated` one may
 * not, because a write without it would do more than intended. */
type Presence = 'required' | 'optional' | 'stated';

/** A property of an object. */
export interface Field<In, Out, How extends Presence> extends Kind<In, Out> {
  readonly how: How;
  /** The value to use when it is omitted. */
  readonly fallback: Out;
}

type FieldOf<T, Name extends keyof T> =
  Partial<Pick<T, Name>> extends Pick<T, Name>
    ? undefined extends Required<T>[Name]
      ? Field<Exclude<T[Name], undefined>, unknown, 'optional'>
      : Field<Required<T>[Name], unknown, 'stated'>
    : Field<T[Name], unknown, 'required'>;

/** A field for each property of `T`, with its type and optionality. */
type FieldsOf<T> = { readonly [Name in keyof T]-?: FieldOf<T, Name> };

/** Forbids fields that `T` does not have. */
type NoOthers<Fields, T> = { readonly [Name in Exclude<keyof Fields, keyof T>]: never };

/** The converted object, with defaults for omitted properties. */
type WithDefaults<Fields> = {
  readonly [Name in keyof Fields]: Fields[Name] extends { readonly fallback: infer Out }
    ? Out
    : never;
};

/** Checks the options of a call. */
export interface OptionsReader<In, Out> {
  (given: In | undefined): Out;
  readonly fields: ReadonlyMap<string, Reading<unknown>>;
}

/** What is wrong, and where in an argument. */
type Issue = Pick<v.GenericIssue, 'message' | 'path'>;

/** Reports wrong arguments. */
class ArgumentError extends QuorateError {
  readonly #issues: readonly Issue[];

  constructor(issues: readonly Issue[]) {
    super('BAD_REQUEST', [...new Set(issues.map(lineOf))].join('; '));
    this.#issues = issues;
  }

  /** The issues in what a check has thrown. Throws the library's other errors again. */
  static issuesOf(error: unknown): readonly Issue[] {
    if (error instanceof ArgumentError) return error.#issues;
    if (error instanceof QuorateError) throw error;
    return [{ message: `cannot be read: ${messageOf(error)}` }];
  }
}

/** Puts the path, such as `do[0].lease`, in front of a message. */
function lineOf({ message, path }: Issue): string {
  const parts = (path ?? []).map(({ key }) => (typeof key === 'number' ? `[${key}]` : `.${key}`));
  const name = parts.join('').replace(/^\./, '');
  const isPredicate = /^(?:must|has|is|cannot) /.test(message);
  const shown = name.replace(`${optionsName}.`, '');
  if (isPredicate) return `${shown} ${message}`.trimStart();
  return name === '' || name === optionsName ? message : `${shown}: ${message}`;
}

/** Puts the name of a part in front of the paths of its issues. */
function within(key: string, issues: readonly Issue[]): readonly Issue[] {
  if (key === '') return issues;
  const part = { type: 'unknown', origin: 'value', input: null, key, value: null } as const;
  return issues.map(({ message, path }) => ({ message, path: [part, ...(path ?? [])] }));
}

/** Creates an error for the value that is being read, or for its part `name`. The value's name
 * is put in front of a message that begins with `must`, `has`, `is` or `cannot`. */
export function wrong(message: string, name = ''): QuorateError {
  return new ArgumentError(within(name, [{ message }]));
}

/** Checks and converts a value. @param name its name in its parent */
export function take<Out>(kind: Reading<Out>, value: unknown, name: string): Out {
  const { success, output, issues } = v.safeParse(kind, value);
  if (success) return output;
  throw new ArgumentError(within(name, issues));
}

/** In place of valibot's own messages, which `kind` replaces. */
const noMessage = { message: '' };

/** Whether an issue says more than that the value is of another kind. A part that is of another
 * kind does, because it has a path. */
function isSpecific({ message, path, expected }: v.GenericIssue): boolean {
  return message !== '' && (path !== undefined || !message.startsWith(`must be ${expected},`));
}

/**
 * Makes a kind from a schema. If the schema rejects a value, the error says that it must be
 * `wants`, unless the schema has a more specific message. Its functions may throw one (`wrong`).
 * @param hint for errors about an object of another kind
 */
export function kind<In, Out = In>(
  wants: string,
  schema: v.GenericSchema<unknown, Out>,
  hint?: string,
): Kind<In, Out> {
  const check = v.rawTransform<unknown, Out>(({ dataset: { value }, addIssue, NEVER }) => {
    let issues: readonly Issue[];
    try {
      const read = v.safeParse(schema, value, noMessage);
      if (read.success) return read.output;
      // A union has the issues of its alternatives inside its own.
      issues = read.issues.flatMap((issue) => issue.issues ?? [issue]).filter(isSpecific);
    } catch (error) {
      issues = ArgumentError.issuesOf(error);
    }
    // With `received`, valibot does not look at the value again, which could throw.
    for (const { message, path } of issues) addIssue({ message, path, received: '' });
    if (issues.length > 0) return NEVER;
    const help =
      hint !== undefined && value !== null && typeof value === 'object' ? `: ${hint}` : '';
    addIssue({ message: `must be ${wants}, not ${described(value)}${help}`, expected: wants });
    return NEVER;
  });
  return { ...v.pipe(v.unknown(), check), wants, hint };
}

/** A kind whose values are converted further. @param convert may throw an error (`wrong`) */
export function converted<In, Read, Out>(
  from: Kind<In, Read>,
  convert: (read: Read) => Out,
): Kind<In, Out> {
  return kind(from.wants, v.pipe(from, v.transform(convert)), from.hint);
}

/** A list with `least` to `most` values of a kind. */
export function listOf<In, Out>(
  item: Kind<In, Out>,
  least = 0,
  most = Number.POSITIVE_INFINITY,
): Kind<readonly In[], Out[]> {
  const list = v.pipe(
    v.array(item),
    v.minLength(
      least,
      ({ received }) => `must have a length of at least ${least}, not ${received}`,
    ),
    v.maxLength(most, ({ received }) => `must have a length of at most ${most}, not ${received}`),
  );
  // Only the first wrong value is reported: a batch has many.
  return kind('an array', v.config(list, { abortEarly: true }));
}

/** A value of one of two kinds. */
export function either<In, Out, OtherIn, OtherOut>(
  one: Kind<In, Out>,
  other: Kind<OtherIn, OtherOut>,
): Kind<In | OtherIn, Out | OtherOut> {
  return {
    ...kind(`${one.wants}, or ${other.wants}`, v.union([one, other])),
    choices: [...(one.choices ?? []), ...(other.choices ?? [])],
  };
}

/** Null, or a value of a kind. */
export function orNull<In, Out>(other: Kind<In, Out>): Kind<In | null, Out | null> {
  return kind(`${other.wants}, or null`, v.nullable(other), other.hint);
}

/** One of these words. */
export function oneOf<const Choice extends string>(choices: readonly Choice[]): Kind<Choice> {
  const wants = `one of ${choices.map((choice) => `'${choice}'`).join(', ')}`;
  return { ...kind(wants, v.picklist(choices)), choices };
}

/** A whole number. */
export function wholeFrom(least: number, most: number = Number.MAX_SAFE_INTEGER): Kind<number> {
  const end = most === Number.MAX_SAFE_INTEGER ? 'on' : `to ${most}`;
  const noNegativeZero = v.transform((number: number) => number + 0);
  return kind(
    `a whole number from ${least} ${end}`,
    v.pipe(v.number(), v.safeInteger(), v.minValue(least), v.maxValue(most), noNegativeZero),
  );
}

/** A duration in milliseconds. */
export const duration: Kind<number> = kind('a number above 0', v.pipe(v.number(), v.gtValue(0)));

/** Any text. */
export const text: Kind<string> = kind('text', v.string());

/** True or false. */
export const flag: Kind<boolean> = kind('true or false', v.boolean());

/** A function of the program. */
export function callback<Callback>(): Kind<Callback> {
  return kind(
    'a function',
    v.custom<Callback>((value) => typeof value === 'function'),
  );
}

/** An object of any class whose members have these types. It is used as it is. */
export function having<T extends object>(
  wants: string,
  members: { readonly [Name in keyof T]?: 'function' | 'boolean' | 'number' | 'object' },
  hint?: string,
): Kind<T> {
  const types = Object.entries(members);
  const isOne = (value: unknown) =>
    typeof value === 'object' &&
    value !== null &&
    types.every(([name, type]) => typeof Reflect.get(value, name) === type);
  return kind(wants, v.custom<T>(isOne), hint);
}

/** Reads these properties from an object of any class, and ignores its others. */
export function propertiesOf<const Entries extends v.ObjectEntries>(entries: Entries) {
  // Valibot would take what a program has added to all objects for one more entry.
  return v.object<Entries>(Object.assign(Object.create(null), entries));
}

/** A property that must be given. */
export function required<In, Out>(kind: Kind<In, Out>): Field<In, Out, 'required'> {
  return { ...kind, how: 'required', fallback: undefined as Out };
}

/** A property that may be omitted or undefined. */
export function optional<In, Out>(kind: Kind<In, Out>): Field<In, Out | undefined, 'optional'>;
/** The same with a default. */
export function optional<In, Out, const Default>(
  kind: Kind<In, Out>,
  fallback: Default,
): Field<In, Out | Default, 'optional'>;
export function optional<In, Out>(kind: Kind<In, Out>, fallback?: Out) {
  return { ...kind, how: 'optional', fallback };
}

/** A property that may be omitted, but not undefined. So a variable that was never set cannot
 * remove a condition, a lease or a bound. */
export function stated<In, Out>(kind: Kind<In, Out>): Field<In, Out | undefined, 'stated'>;
/** The same with a default. */
export function stated<In, Out, const Default>(
  kind: Kind<In, Out>,
  fallback: Default,
): Field<In, Out | Default, 'stated'>;
export function stated<In, Out>(kind: Kind<In, Out>, fallback?: Out) {
  return { ...kind, how: 'stated', fallback };
}

/** An object with these properties only. Two calls are needed because `T` cannot be inferred. */
export function objectOf<T extends object>() {
  return <Fields extends FieldsOf<T>>(
    fields: Fields & NoOthers<Fields, T>,
  ): Kind<T, WithDefaults<Fields>> => plainObject(new Map(Object.entries(fields)));
}

/** The options of a call: undefined, or an object with these properties and no others. */
export function optionsOf<T extends object>() {
  return <Fields extends FieldsOf<T>>(
    fields: Fields & NoOthers<Fields, T>,
  ): OptionsReader<T, WithDefaults<Fields>> => {
    const byName = new Map<string, AnyField>(Object.entries(fields));
    const options = plainObject<T, WithDefaults<Fields>>(byName);
    const none = Object.freeze(defaultsOf(byName)) as WithDefaults<Fields>;
    const read = (given: T | undefined) =>
      given === undefined ? none : take(options, given, optionsName);
    return Object.assign(read, { fields: byName });
  };
}

type AnyField = Reading<unknown> & { readonly how: Presence; readonly fallback: unknown };
type FieldMap = ReadonlyMap<string, AnyField>;
type Properties = Record<string, unknown>;

function defaultsOf(fields: FieldMap): Properties {
  return Object.fromEntries([...fields].map(([name, { fallback }]) => [name, fallback]));
}

/** `v.strictObject` does not fit: it reports only one unknown name, rejects inherited ones, and
 * checks a default like a given value, though ours often mean "none", such as a limit of 0. */
function plainObject<In, Out>(fields: FieldMap): Kind<In, Out> {
  const defaults = defaultsOf(fields);
  const needed = [...fields.keys()].filter((name) => fields.get(name)?.how === 'required');
  const readFields = v.transform((given: Properties) => {
    const read = { ...defaults };
    const issues: Issue[] = [];
    for (const name in given) {
      const field = fields.get(name);
      if (field === undefined) {
        // Ignore inherited names: some programs extend all objects.
        if (Object.hasOwn(given, name)) issues.push({ message: unknownField(name, fields) });
        continue;
      }
      try {
        const value = given[name];
        if (value !== undefined) read[name] = take(field, value, '');
        else if (field.how === 'stated') throw wrong(unstated);
      } catch (error) {
        issues.push(...within(name, ArgumentError.issuesOf(error)));
      }
    }
    if (issues.length > 0) throw new ArgumentError(issues);
    const missing = needed.find((name) => read[name] === undefined);
    if (missing !== undefined) throw wrong('is missing', missing);
    return read as Out;
  });
  const wants = `an object of ${[...fields.keys()].join(', ')}`;
  return kind(wants, v.pipe(v.custom<Properties>(isPlain), readFields));
}

function unknownField(name: string, fields: FieldMap): string {
  const names = [...fields.keys()];
  // For `stale: true`, suggest `consistency: 'stale'`.
  const owner = names.find((each) => fields.get(each)?.choices?.includes(name));
  if (owner === undefined) return unknownOption(name, names);
  return `there is no option "${name}"; did you mean "${owner}: '${name}'"?`;
}

/** Returns the message for an unknown option, with the name that was probably meant. */
export function unknownOption(name: string, known: readonly string[]): string {
  const near = nearName(name, known);
  const help = near === null ? ` (known: ${known.join(', ')})` : `; did you mean "${near}"?`;
  return `there is no option "${oneLine(name, shownBytesMax)}"${help}`;
}

const unstated = 'must not be undefined: omit it instead';

/** Whether the value is a plain object, also one from another JavaScript context. No options could
 * be read from others, such as a promise or a map. */
function isPlain(value: unknown): value is object {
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
    // Whatever it is, it does not want to be known.
  }
  if (typeof name !== 'string' || name === '' || name === 'Object') return 'an object';
  return `${/^[AEIOU]/i.test(name) ? 'an' : 'a'} ${oneLine(name, shownBytesMax)}`;
}

function messageOf(error: unknown): string {
  return oneLine(error instanceof Error ? error.message : typeof error, 4 * shownBytesMax);
}
