/**
 * How commands name keys: one key, a prefix, or a range. An empty key or prefix is rejected:
 * `delete "$APP" --prefix` would delete everything if the variable is not set.
 */

import { InvalidArgumentError } from 'commander';
import type { Keys } from '../../client/types/key-shapes.ts';
import { defined, emptyText, kind } from '../common/arguments.ts';
import { UsageError } from '../common/error-text.ts';
import { type Kind, kindOf, type Values } from '../common/parameters.ts';
import { argumentBytes } from '../text/argument-bytes.ts';
import { keyOf, shownKey } from '../text/notation.ts';
import { jsonBytes } from '../text/printable.ts';

/** The keys of a command: one key, all with a prefix, or a range that excludes its end. */
export type Choice =
  | { readonly key: Uint8Array }
  | { readonly prefix: Uint8Array }
  | { readonly from: Uint8Array; readonly to?: Uint8Array };

/** All keys. */
const everyKey: Choice = { prefix: new Uint8Array(0) };

/**
 * A key or a prefix as an argument.
 * @param advice is appended to the error message for an empty key
 */
export function keyArgument(advice = ''): Kind<Uint8Array> {
  return kindOf((text, { isLiteral }) => {
    const key = isLiteral ? argumentBytes(text) : keyOf(text);
    if (key.length > 0) return key;
    throw new UsageError(`the key is empty: perhaps a variable is not set${advice}`);
  });
}

/** A key as the value of an option. */
const keyOption = kindOf((text) => {
  const key = keyOf(text);
  if (key.length === 0) throw new InvalidArgumentError(emptyText);
  return key;
});

/** The parameters that select one or several keys. */
export const choice = {
  '[key]': keyArgument('; for all keys use --all')(''),
  '--prefix': kind.flag('all keys that begin with KEY', { conflicts: ['from', 'to'] }),
  '--from <key>': keyOption('first key of a range'),
  '--to <key>': keyOption('end of the range, not included (default: the last key)'),
  '--all': kind.flag('all keys', { conflicts: ['prefix', 'from', 'to'] }),
};

/**
 * The keys that the parameters select; null: they select none.
 * @throws UsageError for two selections at once
 */
export function choiceOf({ key, prefix, all, from, to }: Values<typeof choice>): Choice | null {
  const isRange = from !== undefined || to !== undefined;
  if (key !== undefined) {
    if (isRange || all) {
      const others = isRange ? '--from and --to' : '--all';
      throw new UsageError(`give either a key ("${shownKey(key)}") or ${others}`);
    }
    return prefix ? { prefix: key } : { key };
  }
  if (all) return everyKey;
  return isRange ? { from: from ?? new Uint8Array(0), ...(to && { to }) } : null;
}

/** The parameters of commands that read all keys by default. */
export const listedKeys = {
  '[prefix]': keyArgument()('only keys that begin with this'),
  '--from <key>': keyOption('first key of a range'),
  '--to <key>': keyOption('end of the range (not included)'),
};

/**
 * The keys that `[prefix]`, `--from` and `--to` select; without them, all keys.
 * @throws UsageError for two selections at once
 */
export function listedKeysOf({ prefix, from, to }: Values<typeof listedKeys>): Keys {
  return keysOf(choiceOf(defined({ key: prefix, prefix: true, from, to })) ?? everyKey);
}

/**
 * Fails a command that needs keys but was given none.
 * @throws UsageError that says how to select keys
 */
export function nothingChosen(verb: string): never {
  throw new UsageError(`nothing to ${verb}: give KEY, --from and --to, or --all`);
}

/** Converts the selected keys to the argument that the client library takes. */
export function keysOf(chosen: Choice): Keys {
  if (chosen === everyKey) return { all: true };
  return 'key' in chosen ? chosen.key : chosen;
}

/** The selected keys as fields of the output of `--json`. */
export function chosenJson(chosen: Choice): object {
  if ('key' in chosen) return jsonBytes('key', chosen.key);
  if ('prefix' in chosen) return jsonBytes('key', chosen.prefix);
  const { from, to } = chosen;
  return { ...jsonBytes('from', from), ...(to === undefined ? {} : jsonBytes('to', to)) };
}

/** The message that says that none of the selected keys exists. */
export function noneText(chosen: Choice): string {
  if ('key' in chosen) return `there is no key "${shownKey(chosen.key)}"`;
  if ('prefix' in chosen) {
    const { prefix } = chosen;
    return prefix.length === 0 ? 'there are no keys' : `no key begins with "${shownKey(prefix)}"`;
  }
  const begin = chosen.from.length === 0 ? '' : ` from "${shownKey(chosen.from)}"`;
  const end = chosen.to === undefined ? ' on' : ` up to "${shownKey(chosen.to)}"`;
  return `there is no key${begin}${end}`;
}
