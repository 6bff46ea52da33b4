/**
 * Reads etcd's flags, environment variables and configuration file as etcd does. What they mean for
 * Quorate is in etcd-flags.ts. Sources: `etcdmain/config.go`, `embed/config.go` and `pkg/flags` of
 * etcd, and Go's package `flag`.
 */

import { createRequire } from 'node:module';
import { invalidInput } from '../../../core/base/errors.ts';
import { parseDuration, parseSize } from '../../../core/base/text/units.ts';
import { readSmallFile, smallFileBytesMax } from '../../../core/transport/network/small-file.ts';

/** Environment variables by name. */
export type Environment = Readonly<Record<string, string | undefined>>;

/** Matches the names of settings whose values are text. For all other settings, false and 0 mean
 * the default. */
const textSetting = /(?:name|dir|file|token|cn|whitelist)$/;

/** The sections of etcd's configuration file, each with the prefix that turns its keys into names
 * of flags. */
const sections = new Map([
  ['client-transport-security', ''],
  ['peer-transport-security', 'peer-'],
  ['discovery-config', 'discovery-'],
]);

/** The settings that were given for etcd. `take` removes a setting, so the settings that remain at
 * the end are known to have no effect. */
export class EtcdSettings {
  /** The name of the member. */
  readonly name: string;
  /** The data directory. */
  readonly directory: string;
  /** Flags and variables that have no effect because there is a configuration file. */
  readonly replaced: readonly string[] = [];
  readonly #values = new Map<string, string>();

  /** @throws QuorateError BAD_REQUEST for a word that is no flag, or a file that is no YAML */
  constructor(args: readonly string[], environment: Environment) {
    for (const [name, value] of Object.entries(environment)) {
      // For etcd an empty variable is unset, and images export all of theirs, also unused ones.
      if (!name.startsWith('ETCD_') || !value) continue;
      this.#set(name.slice(5).toLowerCase().replaceAll('_', '-'), value);
    }
    for (let at = 0; at < args.length; at++) {
      const [, name, value] = /^--?([^=]+)(?:=(.*))?$/s.exec(args[at] as string) ?? [];
      if (name === undefined) throw invalidInput(`"${args[at]}" is not a flag of etcd`);
      const hasNext = !/^--?[a-z]/.test(args[at + 1] ?? '--none');
      this.#set(name, value ?? (hasNext ? args[++at] : 'true'));
    }
    const file = this.take('config-file');
    if (file !== undefined) {
      this.replaced = this.rest;
      this.#values.clear();
      for (const [name, value] of entriesOf(readYaml(file))) {
        const prefix = sections.get(name);
        if (prefix === undefined) this.#set(name, value);
        else for (const [key, part] of entriesOf(value)) this.#set(prefix + key, part);
      }
    }
    this.name = this.take('name') ?? 'default';
    this.directory = this.take('data-dir') ?? `${this.name}.etcd`;
  }

  /** The names of the settings that were not passed to `take`, and so have no effect. */
  get rest(): readonly string[] {
    return [...this.#values.keys()];
  }

  take(name: string): string | undefined {
    const value = this.#values.get(name);
    this.#values.delete(name);
    const isDefault = /^(?:0|0s|f|false)$/i.test(value ?? '') && !textSetting.test(name);
    return isDefault ? undefined : value;
  }

  /** Takes a setting that is true or false. */
  isOn(name: string): boolean {
    const value = this.take(name);
    if (value === undefined || /^(?:1|t|true)$/i.test(value)) return value !== undefined;
    throw invalidInput(`${name}: "${value}" is neither true nor false`);
  }

  /** Takes a whole number as Go writes it, such as `-1`, `0x10` or `10_000`, or a size. */
  number(name: string): number | undefined {
    const text = this.take(name);
    if (text === undefined) return undefined;
    const value = parseSize(text) ?? Number(text.replaceAll('_', ''));
    if (!Number.isInteger(value)) throw invalidInput(`${name}: "${text}" is not a whole number`);
    return value;
  }

  /** Takes a time, in milliseconds. @param bareMillis the unit of a number that has none */
  millis(name: string, bareMillis: number): number | undefined {
    const text = this.take(name);
    return text === undefined ? undefined : millisOf(name, text, bareMillis);
  }

  urls(name: string): readonly URL[] {
    return [...new Set(itemsOf(this.take(name)))].map((text) => urlOf(name, text));
  }

  /** Stores a setting, without the prefix `experimental-`. An empty value unsets the setting,
   * except for `name`. */
  #set(name: string, value: unknown): void {
    const plain = name.replace(/^experimental-/, '');
    const text = String(value ?? '');
    if (text === '' && plain !== 'name') this.#values.delete(plain);
    else this.#values.set(plain, text);
  }
}

/** The items of a list with commas. Templates leave empty items, which mean nothing. */
export function itemsOf(list = ''): readonly string[] {
  return list.split(',').flatMap((item) => item.trim() || []);
}

/** @throws QuorateError BAD_REQUEST unless the text is a URL with HTTP or HTTPS, and a port */
export function urlOf(setting: string, text: string): URL {
  if (/^https?:\/\/.*:\d+\/?$/i.test(text) && URL.canParse(text)) return new URL(text);
  if (/^unixs?:/.test(text))
    throw invalidInput(`${setting}: there are no Unix sockets: use 127.0.0.1`);
  throw invalidInput(`${setting}: "${text}" is not a URL such as http://10.0.0.4:2379`);
}

/** Parses a duration in Go's notation, such as `1m30s` or `.5h`, into milliseconds.
 * @param bareMillis the milliseconds per unit of a number that has no unit */
export function millisOf(setting: string, text: string, bareMillis?: number): number {
  const known = text.replace(/(?<!\d)\./g, '0.').replace(/([\d.]+)([nuµ])s/g, (_, count, unit) => {
    return `${(Number(count) / (unit === 'n' ? 1e6 : 1e3)).toFixed(6)}ms`;
  });
  const millis = parseDuration(known, bareMillis);
  if (millis === null) throw invalidInput(`${setting}: "${text}" is not a time such as 5s`);
  return millis;
}

/** The entries of a YAML map. Go matches their keys in upper and lower case. */
function entriesOf(map: unknown): readonly (readonly [string, unknown])[] {
  if (typeof (map ?? {}) !== 'object' || Array.isArray(map)) {
    throw invalidInput('config-file: expected lines such as "name: s1"');
  }
  return Object.entries(map ?? {}).map(([key, value]) => [key.toLowerCase(), value]);
}

/** Reads the first document of a file as Go's library does: as YAML 1.1, in which `no` and `off`
 * are false, but without dates and numbers such as `1:30`. The last of two equal keys counts. */
function readYaml(path: string): unknown {
  try {
    const yaml = createRequire(import.meta.url)('yaml') as typeof import('yaml');
    const text = String(readSmallFile(path, smallFileBytesMax.settings));
    const [first] = yaml.parseAllDocuments(text, {
      version: '1.1',
      uniqueKeys: false,
      customTags: (tags) =>
        tags.filter(
          (tag) => typeof tag === 'string' || !/timestamp|TIME/.test(tag.tag + tag.format),
        ),
    });
    if (first?.errors[0] !== undefined) throw first.errors[0];
    return first?.toJS();
  } catch (error) {
    throw invalidInput(`config-file: ${(error as Error).message.split('\n')[0]}`);
  }
}
