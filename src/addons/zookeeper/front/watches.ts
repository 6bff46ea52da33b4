/**
 * The watches of all ZooKeeper connections of one server. Watches are not replicated: a client sets
 * them again when it reconnects. Source: WatchManager.java of Apache ZooKeeper 3.9.
 *
 * Invariants: a change sends a connection at most one event, however many of its watches match. A
 * one-shot watch ends with its first event. Only a client that may read a node gets its events.
 */

import { WireError } from '../../../core/base/encoding/wire-error.ts';
import type { Account } from '../../../service/api/admission/client-memory.ts';
import { allows, permission } from '../../../service/state/zookeeper/acl.ts';
import type { Identity } from '../../../service/state/zookeeper/znode-commands.ts';
import {
  type EventType,
  eventType,
  type ZnodeEvent,
} from '../../../service/state/zookeeper/znode-ops.ts';
import { parentOf, pathCharsMax } from '../../../service/state/zookeeper/znode-path.ts';
import type { ZooKeeperAccess } from './access.ts';
import { JuteWriter } from './jute.ts';

/** The kinds of watches, as bits. A connection may have all of them on one path. */
export const watchKind = { data: 1, children: 2, persistent: 4, recursive: 8 } as const;

const { data, children, persistent, recursive } = watchKind;

/** For each type of event, the kinds of watches (as bits) that it triggers on the changed node
 * itself. */
const triggered: Readonly<Record<EventType, number>> = {
  [eventType.created]: data | persistent | recursive,
  [eventType.deleted]: data | children | persistent | recursive,
  [eventType.dataChanged]: data | persistent | recursive,
  [eventType.childrenChanged]: children | persistent,
};

/** Estimated bytes of a watch in V8, without its path. */
const watchCost = 300;

/** The estimated memory of a watch, bytes. */
export function watchBytes(path: string): number {
  return watchCost + 2 * path.length;
}

/** The parts of a connection that its watches need. */
export interface Watcher {
  readonly identities: readonly Identity[];
  readonly access: Pick<ZooKeeperAccess, 'mayRead' | 'mayWatch' | 'isLoggedIn'>;
  /** The paths that the connection watches, and the account that counts their memory. Only
   * `Watches` changes the paths. */
  readonly watched: Set<string>;
  readonly account: Pick<Account, 'hasKeptRoom' | 'tryReserveKept' | 'releaseKept'>;
  /** Sends an encoded watch event to the client. */
  notify(frame: Uint8Array): void;
}

const writer = new JuteWriter(Number.POSITIVE_INFINITY);

/** Encodes a watch event as a frame of ZooKeeper's protocol. */
export function eventFrame(type: EventType, path: string): Uint8Array {
  const [eventXid, noZxid, connectedState] = [-1, -1, 3];
  writer.beginFrame();
  writer.int(eventXid);
  writer.long(noZxid);
  writer.int(0);
  writer.int(type);
  writer.int(connectedState);
  writer.string(path);
  writer.endFrame();
  return writer.take();
}

/** Holds the watches of one server, and turns changes of znodes into events. */
export class Watches {
  /** For each watched path, the kinds of watches (as bits) that each connection has on the path. */
  readonly #byPath = new Map<string, Map<Watcher, number>>();
  #size = 0;
  /** The number of recursive watches by the length of their paths. An event looks up only ancestors
   * of such a length: looking up all ancestors would take a time that is quadratic in the depth. */
  readonly #recursive = new Map<number, number>();

  /** The number of watches. All watches of one connection on one path count as one. */
  get size(): number {
    return this.#size;
  }

  /** The number of watched paths. */
  get paths(): number {
    return this.#byPath.size;
  }

  /** Adds watches of these kinds on a path.
   * @throws WireError if the client has no memory for the watch. Check with `watchBytes` before. */
  add(watcher: Watcher, path: string, kinds: number): void {
    // No node can have so long a path, so the watch could never fire and is not stored.
    if (path.length > pathCharsMax) return;
    this.#set(watcher, path, this.kindsOf(watcher, path) | kinds);
  }

  remove(watcher: Watcher, path: string, kinds: number): void {
    this.#set(watcher, path, this.kindsOf(watcher, path) & ~kinds);
  }

  removeAll(watcher: Watcher): void {
    for (const path of watcher.watched) this.#set(watcher, path, 0);
  }

  kindsOf(watcher: Watcher, path: string): number {
    return this.#byPath.get(path)?.get(watcher) ?? 0;
  }

  /** Sends the event of a change to all connections that watch the node, and removes their one-shot
   * watches. */
  trigger({ type, node: { path, acl } }: ZnodeEvent): void {
    if (this.#size === 0) return;
    const looksUp = this.#recursive.size > 0 && type !== eventType.childrenChanged;
    const own = this.#byPath.get(path);
    if (own === undefined && !looksUp) return;
    const found = new Set<Watcher>();
    const wanted = triggered[type];
    for (const [watcher, kinds] of own ?? []) {
      if ((kinds & wanted) === 0) continue;
      found.add(watcher);
      // If the user may not read the node, the watch must stay. Otherwise `checkWatches` would
      // reveal that the node has changed.
      if (!watcher.access.mayRead(path)) continue;
      this.#set(watcher, path, kinds & ~(wanted & (data | children)));
    }
    for (let above = path; looksUp && above !== '/';) {
      above = parentOf(above);
      if (!this.#recursive.has(above.length)) continue;
      for (const [watcher, kinds] of this.#byPath.get(above) ?? []) {
        if ((kinds & recursive) !== 0) found.add(watcher);
      }
    }
    if (found.size === 0) return;
    const frame = eventFrame(type, path);
    for (const watcher of found) {
      const isInAcl = allows(acl.entries, permission.read, watcher.identities);
      if (isInAcl && watcher.access.mayRead(path)) watcher.notify(frame);
    }
  }

  #set(watcher: Watcher, path: string, kinds: number): void {
    const watchers = this.#byPath.get(path) ?? new Map<Watcher, number>();
    const before = watchers.get(watcher) ?? 0;
    if (kinds === before) return;
    const step = Math.sign(kinds) - Math.sign(before);
    if (step < 0) watcher.account.releaseKept(watchBytes(path));
    if (step > 0 && !watcher.account.tryReserveKept(watchBytes(path)))
      throw new WireError('too many watches');
    const added = Math.sign(kinds & recursive) - Math.sign(before & recursive);
    const ofLength = (this.#recursive.get(path.length) ?? 0) + added;
    if (ofLength === 0) this.#recursive.delete(path.length);
    else this.#recursive.set(path.length, ofLength);
    this.#size += step;
    if (kinds !== 0) {
      this.#byPath.set(path, watchers.set(watcher, kinds));
      watcher.watched.add(path);
      return;
    }
    watcher.watched.delete(path);
    watchers.delete(watcher);
    if (watchers.size === 0) this.#byPath.delete(path);
  }
}
