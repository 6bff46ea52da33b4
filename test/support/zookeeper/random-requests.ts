/**
 * Random requests of ZooKeeper's protocol. They use few paths, so that they meet, and many of them
 * are wrong in one or more ways. The same seed gives the same requests.
 */

import { hash } from 'node:crypto';
import type { Rng } from '../../../src/core/base/rng.ts';
import { type Acl, openAcl, type Request } from './zk-codec.ts';

/** The `user:hash` for a `user:password`. */
export function digestOf(login: string): string {
  return `${login.split(':')[0]}:${hash('sha1', login, 'base64')}`;
}

const logins = ['ann:one', 'bob:two', 'ann:wrong', 'nocolon'];

const oddPaths = [
  ...['/', 'a', 'a/b', '/a/', '//a', '/a//b', '/a/.', '/a/..', '/./a', '/a/...', '/a/.b'],
  ...['/a\0', '/a\x01', '/a\x7f', '/\u00e9', '/a/\u{1f600}', '/\ufff0', '/zookeeper/quota'],
];

const ids = [
  ...['world anyone', 'world anyone', 'world anyone', 'auth ', 'ip 127.0.0.0/8', 'ip 10.1.2.3'],
  ...[`digest ${digestOf('ann:one')}`, `digest ${digestOf('bob:two')}`, 'ip 0.0.0.0/0'],
];
const oddIds = ['world all', 'digest ann', 'digest a:b:c', 'ip 1.2.3', 'ip 1.2.3.4/33', 'what x'];

/** Makes the requests of one test. */
export class RandomRequests {
  /** Paths that a server has chosen lately. */
  readonly created: string[] = [];
  readonly #rng: Rng;

  constructor(rng: Rng) {
    this.#rng = rng;
  }

  next(): Request {
    const kind = this.#rng.below(100);
    if (kind < 40) return this.#write();
    if (kind < 50) return { op: 'multi', ops: this.#some(4, () => this.#part()) };
    if (kind < 55) return { op: 'setAcl', ...this.#expected(), acl: this.#acl(1) };
    if (kind < 88) return this.#read();
    if (kind < 92) return { op: 'multiRead', ops: this.#some(4, () => this.#readPart()) };
    if (kind < 94) return { op: 'getEphemerals', path: this.pick(['', '/', '/a', '/b/', ' ']) };
    if (kind < 96) return { op: 'sync', path: this.validPath() };
    if (kind < 97) return { op: 'whoAmI' };
    if (kind < 98) return { op: 'auth', scheme: 'digest', data: this.pick(logins) };
    return { op: 'removeWatches', path: this.path(), type: 1 + this.#rng.below(3) };
  }

  pick<T>(of: readonly T[]): T {
    return of[this.#rng.below(of.length)] as T;
  }

  /** A valid path below the root. */
  validPath(): string {
    const depth = 1 + this.#rng.below(3);
    return Array.from({ length: depth }, () => this.pick(['/a', '/b', '/a0'])).join('');
  }

  path(): string {
    const kind = this.#rng.below(30);
    if (kind === 0) return this.pick(oddPaths);
    return kind < 6 && this.created.length > 0 ? this.pick(this.created) : this.validPath();
  }

  #write(): Request {
    const kind = this.#rng.below(10);
    if (kind < 3) return { op: 'setData', ...this.#expected(), data: this.#data() };
    if (kind < 6) return { op: 'delete', ...this.#expected() };
    const node = { path: this.path(), data: this.#data(), acl: this.#acl(8) };
    const how = this.#rng.below(12);
    // None lasts so briefly that it could end during a test.
    const ttl = this.pick([0, -1, 2 ** 40, 2 ** 40 - 1, 86_400_000, 86_400_000]);
    if (how === 0) return { op: 'createTtl', ...node, flags: this.pick([5, 5, 6]), ttl };
    const flags = this.pick([0, 0, 0, 0, 0, 0, 0, 1, 1, 2, 3, this.pick([5, 7, -1, 3])]);
    return { op: how < 6 ? 'create' : 'create2', ...node, flags };
  }

  #part(): Request {
    if (this.#rng.below(5) === 0) return { op: 'check', ...this.#expected() };
    const write = this.#write();
    if (!write.op.startsWith('create')) return write;
    return { ...write, op: 'create', flags: Math.abs(write.flags ?? 0) % 4 };
  }

  #read(): Request {
    const watch = this.#rng.below(2) === 0;
    const op = this.pick(['exists', 'getData', 'getChildren', 'getChildren2'] as const);
    const other = this.pick([op, op, op, op, 'getAcl', 'getAllChildrenNumber'] as const);
    return { op: other, path: this.path(), watch };
  }

  #readPart(): Request {
    return { op: this.pick(['getData', 'getChildren'] as const), path: this.path() };
  }

  #expected(): { path: string; version: number } {
    return { path: this.path(), version: this.pick([-1, -1, -1, -1, 0, 0, 1, 2, -2]) };
  }

  #data(): string | null {
    return this.pick([null, '', 'x', '\0\xff', 'long'.repeat(this.#rng.below(50))]);
  }

  /** @param rarity one in so many lists is not the open one */
  #acl(rarity: number): readonly Acl[] {
    if (this.#rng.below(rarity) > 0) return openAcl;
    return this.#some(4, () => {
      const [scheme = '', id = ''] = this.pick(this.#rng.below(20) === 0 ? oddIds : ids).split(' ');
      return { perms: this.pick([31, 31, this.#rng.below(32)]), scheme, id };
    });
  }

  #some<T>(below: number, make: () => T): readonly T[] {
    return Array.from({ length: this.#rng.below(below) }, make);
  }
}
