/**
 * The client's call for shards.
 * What it starts runs in the background, until it or the client is closed.
 */

import type { LibraryPartDeps } from '../../service/client/library-part.ts';
import { takes } from './arguments.ts';
import { ShardSet } from './shard-set.ts';
import type { ShardHandler, Shards, ShardsOptions } from './shard-shapes.ts';

/** Calls about shards. */
export class ShardCalls {
  readonly #deps: LibraryPartDeps;

  /** @internal */
  constructor(deps: LibraryPartDeps) {
    this.#deps = deps;
  }

  /**
   * Shares a fixed number of shards with all programs that make this call with the same name. Each
   * shard has at most one owner, and the numbers of shards of the participants differ by at most
   * one. It continues through outages, until it or the client is closed.
   * @param name with the rules for the name of a lock
   * @param options the `count` of shards, and the `value` by which others know this participant
   * @param handler runs for each shard that this participant gets. Without a handler, the program
   *   owns no shards, and only learns who does
   * @example
   * const rooms = client.shards('rooms', { count: 64, value: 'web-3' }, async (shard, lock) => {
   *   await client.put(`loaded/${shard}`, 'web-3', { fence: lock });
   * });
   * await rooms.ready();
   * console.log(rooms.ownerOf('lobby')?.value);
   */
  shards(name: string, options: ShardsOptions, handler?: ShardHandler): Shards {
    const named = { name: takes.shards.name(name), ...takes.shards.options(options) };
    const settings = { ...named, handler: takes.shards.handler(handler) };
    this.#deps.caller.begin();
    return this.#deps.keep(new ShardSet(settings, this.#deps));
  }
}
