/**
 * Reloads settings while the server runs. It reads all settings again from the same sources as at
 * the start, and applies those that can change. The others wait for a restart. If one cannot be
 * read, none changes.
 */

import type { Log } from '../../../core/base/log.ts';
import { NetworkSecret } from '../../../core/transport/network/network-secret.ts';
import type { ConfigResult, ServerConfig } from '../settings/config.ts';
import { settingName } from '../settings/settings.ts';

/** For each setting that can change without a restart, the function that applies a new value. If
 * the function throws or rejects, the old value is kept. */
export type Reloadable = {
  readonly [Name in keyof ServerConfig]?: (value: ServerConfig[Name]) => Promise<void> | void;
};

/** Reads all settings again. */
type Read = (active: ServerConfig) => ConfigResult | Promise<ConfigResult>;

/** Reloads the settings of one server. */
export class Reloader {
  /** The active settings. */
  #config: ServerConfig;
  readonly #read: Read;
  readonly #log: Log;
  #last: Promise<void> = Promise.resolve();

  constructor(config: ServerConfig, read: Read, log: Log) {
    this.#config = config;
    this.#read = read;
    this.#log = log;
  }

  /** Reads the settings again, and applies the changes through `target`. Reloads run one after the
   * other. Never rejects; the result is in the log. */
  reload(target: Reloadable): Promise<void> {
    this.#last = this.#last.then(() => this.#reload(target));
    return this.#last;
  }

  async #reload(target: Reloadable): Promise<void> {
    const read = await this.#read(this.#config);
    if (!read.ok) {
      const event = 'settings not reloaded: the old ones remain active';
      this.#log.error({ errors: read.errors }, event);
      return;
    }
    const changed: string[] = [];
    const waiting: string[] = [];
    for (const name of Object.keys(read.config) as (keyof ServerConfig)[]) {
      const value = read.config[name];
      if (shown(value) === shown(this.#config[name])) continue;
      const setting = settingName(name);
      const apply = target[name] as ((wanted: typeof value) => Promise<void> | void) | undefined;
      if (apply === undefined) {
        waiting.push(setting);
        continue;
      }
      try {
        await apply(value);
        this.#config = { ...this.#config, [name]: value };
        changed.push(`${setting}: ${shown(value)}`);
      } catch (error) {
        const { message } = error as Error;
        this.#log.error({ setting, error: message }, 'setting not changed');
      }
    }
    this.#log.info({ changed }, 'settings reloaded');
    if (waiting.length > 0) {
      this.#log.warn({ settings: waiting }, 'these settings change at the next restart');
    }
  }
}

/** A value as text, for comparison and for the log; for a secret, only the ids of its keys. */
function shown(value: unknown): string {
  return JSON.stringify(value instanceof NetworkSecret ? value.ids : value);
}
