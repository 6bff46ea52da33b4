/**
 * The definition of one setting of a server, for the tables of settings.
 */

import * as v from 'valibot';
import type { SettingKind } from './setting-kinds.ts';

/** What people are told about a setting. The texts are Markdown, with links relative to docs. */
interface Description {
  /** A few words for `--help`. For a flag that begins with `--no-`, "do not" is put before them. */
  readonly help: string;
  /** More sentences for the reference page and for editors. */
  readonly details?: string;
  /** The letter of the short flag. */
  readonly short?: string;
  /** The default in words, if it is not a fixed value. */
  readonly byDefault?: string | undefined;
}

/** The definition of one setting: its kind of value, its description and its default. */
export interface Setting<Value = unknown> extends SettingKind<unknown>, Description {
  /** The default: the value if no flag, variable or file gives one. */
  readonly fallback: Value;
}

/** Defines a setting.
 * @param initial the default as people would write it; null or an empty list: there is none */
export function setting<Value, Initial extends string | null | readonly never[]>(
  kind: SettingKind<Value>,
  initial: Initial,
  description: Description,
): Setting<Value | Extract<Initial, null>> {
  const isText = typeof initial === 'string';
  const fallback = (isText ? v.parse(kind.schema, initial) : initial) as Value;
  return { ...kind, fallback, byDefault: isText ? initial : undefined, ...description };
}

/** Settings by their names in camel case. */
export type Settings = Readonly<Record<string, Setting>>;

/** The checked value of each setting of a table. */
export type ValuesOf<Table extends Settings> = {
  readonly [Name in keyof Table]: Table[Name]['fallback'];
};

/** A day, milliseconds. */
export const dayMillis = 86_400_000;
