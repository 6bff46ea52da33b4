/**
 * Checks all that one ZooKeeper session receives, on all its connections, against the model.
 *
 *  - Its zxids never go back, on any server. Each read shows exactly the state of its zxid.
 *  - Each write has the result of its one place in the log. `sync` has all earlier writes.
 *  - Each watch fires once, for a real change, and before any reply that shows this change.
 *  - Nothing is answered that was asked after the session had expired.
 */

import type { Answer, WatchEvent } from '../../support/zookeeper/zk-client.ts';
import type { Request } from '../../support/zookeeper/zk-codec.ts';
import type { NodeChange, ZnodeModel } from '../models/znode-model.ts';
import { demand } from './violation.ts';

/** The changes that each kind of watch fires for. `exists` is on a node that did not exist. */
const firesFor = {
  data: ['data', 'deleted'],
  exists: ['created'],
  children: ['children', 'deleted'],
};

type Kind = keyof typeof firesFor;

interface Watch {
  readonly kind: Kind;
  readonly path: string;
  /** It is for changes after this zxid. */
  since: number;
}

export class ZooKeeperChecker {
  lastZxid = 0;
  /** The events that `setWatches` has caused. */
  missedEvents = 0;
  readonly #name: string;
  readonly #model: ZnodeModel;
  readonly #session: number;
  /** False if clocks may run at such different rates that a lease promises nothing. */
  readonly #trustsClocks: boolean;
  #watches: Watch[] = [];
  /** Between `setWatches` and its reply. */
  #isRestoring = false;

  constructor(name: string, model: ZnodeModel, session: number, trustsClocks: boolean) {
    this.#name = name;
    this.#model = model;
    this.#session = session;
    this.#trustsClocks = trustsClocks;
  }

  /** The first request on a new connection. */
  setWatches(): Request {
    const paths = (kind: Kind): string[] => {
      return this.#watches.filter((watch) => watch.kind === kind).map(({ path }) => path);
    };
    this.#isRestoring = true;
    const all = { dataWatches: paths('data'), existWatches: paths('exists') };
    return { op: 'setWatches', zxid: this.lastZxid, ...all, childWatches: paths('children') };
  }

  /** A request is sent now. @returns the check of its answer. */
  asked(request: Request): (answer: Answer) => void {
    const { zxid: newest, sessions } = this.#model;
    const isClosed = this.#trustsClocks && !sessions.has(this.#session);
    return (answer) => {
      const { zxid, error } = answer;
      const says = (fault: string) => () => `${this.#name}: ${request.op} at ${zxid} ${fault}`;
      if (error === -4) return;
      demand(!isClosed, says('was sent after the end of its session, and answered'));
      demand(zxid >= this.lastZxid, says(`comes after ${this.lastZxid}`));
      demand(zxid <= this.#model.zxid, says('is ahead of the log'));
      if (request.op === 'sync') demand(zxid >= newest, says(`lacks ${newest}`));
      else if (request.op === 'setWatches') this.#restored(zxid);
      for (const watch of this.#watches) {
        const due = this.#firstChange(watch)?.zxid ?? Number.POSITIVE_INFINITY;
        demand(due > zxid, says(`comes before the event of ${watch.path} at ${due}`));
      }
      const fault = this.#writeFault(request, answer) ?? this.#readFault(request, answer);
      demand(fault === null, says(`of ${request.path} ${fault}`));
      this.lastZxid = zxid;
    };
  }

  event({ type, path }: WatchEvent): void {
    const fired = this.#watches.filter((watch) => {
      return watch.path === path && firesFor[watch.kind].includes(type);
    });
    this.#watches = this.#watches.filter((watch) => !fired.includes(watch));
    const what = `${this.#name}: the event ${type} of ${path}`;
    if (this.#isRestoring) {
      // It has the type of the last change, and a deletion is reported for each kind of watch.
      const isTrue = fired.every((watch) => this.#firstChange(watch) !== undefined);
      demand(isTrue, () => `${what} has no change`);
      this.missedEvents += 1;
      return;
    }
    demand(fired.length > 0, () => `${what} has no watch`);
    const isTrue = fired.every((watch) => this.#firstChange(watch)?.type === type);
    demand(isTrue, () => `${what} is not for the next change`);
  }

  /** As in ZooKeeper, a node that was created and deleted meanwhile is not reported. */
  #restored(zxid: number): void {
    this.#isRestoring = false;
    for (const watch of this.#watches) {
      if (watch.kind === 'exists' && this.#model.at(watch.path, zxid) === null) watch.since = zxid;
    }
  }

  #firstChange({ kind, path, since }: Watch): NodeChange | undefined {
    const changes = this.#model.changes.get(path) ?? [];
    return changes.find(({ zxid, type }) => zxid > since && firesFor[kind].includes(type));
  }

  #writeFault(request: Request, { zxid, error, path, parts }: Answer): string | null {
    const { data } = request.ops?.[0] ?? request;
    if (typeof data !== 'string') return null;
    const expected = this.#model.outcomes.get(data);
    const given = parts?.find((part) => part.error !== 0)?.error ?? error;
    if (expected?.error !== given || expected.zxid !== zxid) {
      return `has error ${given}, and in the log ${JSON.stringify(expected)}`;
    }
    if (given === 0 && zxid === this.lastZxid) return 'was seen by an earlier request';
    return path === undefined || path === expected.path ? null : `has created ${path}`;
  }

  #readFault({ op, path = '', watch }: Request, answer: Answer): string | null {
    if (op !== 'getData' && op !== 'exists' && op !== 'getChildren2') return null;
    const { zxid, error, stat, data, names } = answer;
    const node = this.#model.at(path, zxid);
    if (watch && (node !== null || op === 'exists')) {
      const ofNode = op === 'getChildren2' ? 'children' : 'data';
      this.#watch({ kind: node === null ? 'exists' : ofNode, path, since: zxid });
    }
    if (node === null) return error === -101 ? null : 'shows a node that does not exist';
    const { czxid, mzxid, pzxid, version, owner } = stat ?? {};
    const given = [czxid, mzxid, pzxid, version, owner, data ?? node.data, names ?? node.children];
    const expected = [node.czxid, node.mzxid, node.pzxid, node.version, node.owner];
    const isSame = `${given}` === `${[...expected, node.data, node.children]}`;
    return isSame ? null : `shows ${given}, not ${JSON.stringify(node)}`;
  }

  #watch(watch: Watch): void {
    const isSet = this.#watches.some(
      ({ kind, path }) => kind === watch.kind && path === watch.path,
    );
    if (!isSet) this.#watches.push(watch);
  }
}
