/**
 * The key operations of an etcd client. It uses the keys of the native clients, so one history
 * checks that both are linearizable together. Each response is also compared with the model at the
 * revision in its header, and each write must be found at that revision.
 */

import { wholeRange } from '../../../src/service/state/commands/built-commands.ts';
import type {
  KeyOp,
  PutOp,
  RangeOp,
  TxnOp,
} from '../../../src/service/state/commands/key-commands.ts';
import { text } from '../../support/state/fixtures.ts';
import { KeyWorld } from '../../support/state/key-world.ts';
import type { Since } from '../checkers/client-checker.ts';
import type { Failure } from '../checkers/etcd-checker.ts';
import type { Asked } from '../checkers/history.ts';
import type { KeyCall, KeyReply } from '../checkers/key-history.ts';
import { demand } from '../checkers/violation.ts';
import { textOf } from '../models/machine-model.ts';
import type { EtcdClient } from './etcd-client.ts';
import {
  deleteRequest,
  putRequest,
  type ResponseOp,
  rangeRequest,
  rangeResult,
  rpcs,
  type TxnResponse,
  txnRequest,
  txnResult,
} from './etcd-translation.ts';

/** A serializable read must be as new as what its server has shown. Its header is checked so. */
const anyState: Since = { index: 0, isStale: true };

export class EtcdKeyWork {
  readonly #client: EtcdClient;
  readonly #keys: KeyWorld;
  /** The last mod revision seen of each key, for conditional writes. */
  readonly #revisions = new Map<string, number>();

  constructor(client: EtcdClient) {
    this.#client = client;
    this.#keys = new KeyWorld(client.rng, { isBounded: true });
  }

  /** Starts a random operation. @param leases those that it may give to keys */
  ask(leases: readonly number[]): void {
    const { rng, world } = this.#client;
    const key = world.history.key(rng.below(world.swarm.workload.keys));
    const kind = rng.below(13);
    if (kind < 2) this.#put(key);
    else if (kind < 3) for (let count = 0; count < 3; count++) this.#put(key);
    else if (kind < 5) this.#update(key);
    else if (kind < 6) this.#delete(key);
    else if (kind < 8) this.#get(key);
    else if (kind < 10) this.#transact(leases);
    else if (kind < 12) this.#range(this.#keys.question(), rng.below(2) === 0);
    else if (rng.below(4) === 0) this.#compact();
  }

  #put(key: string): void {
    const put = this.#putOf(key);
    const asked = this.#record(key, { op: 'put', value: contentOf(put), expected: null });
    this.#client.call(rpcs.put, putRequest(put), {
      done: (response_put, revision, since) => {
        this.#checkAlone(put, { response_put }, revision, since);
        this.#written(put, revision);
        asked.reported(this.#now(), { kind: 'put', revision });
        // Patroni reads its own writes like this.
        this.#range(wholeRange({ key: put.key, end: null }), true);
      },
      failed: (failure) => this.#failed(failure, put, asked),
    });
  }

  /** Writes a key unless it has changed, and reads it otherwise, like Kubernetes. */
  #update(key: string): void {
    const put = this.#putOf(key);
    const expected = this.#revisions.get(key) ?? 0;
    const range = { key: put.key, end: null };
    const op: TxnOp = {
      op: 'txn',
      compares: [{ ...range, relation: '=', target: { of: 'mod', number: expected } }],
      success: [put],
      failure: [wholeRange(range)],
    };
    const asked = this.#record(key, { op: 'put', value: contentOf(put), expected });
    this.#client.call(rpcs.txn, txnRequest(op), {
      done: (response, revision, since) => {
        this.#check(op, response, revision, since);
        if (response.succeeded) {
          this.#written(put, revision);
          return asked.reported(this.#now(), { kind: 'put', revision });
        }
        this.#revisions.set(key, response.responses[0]?.response_range?.kvs[0]?.mod_revision ?? 0);
        this.#failed('undone', put, null);
        asked.reported(this.#now(), { kind: 'conflict' });
      },
      failed: (failure) => this.#failed(failure, put, asked),
    });
  }

  #delete(key: string): void {
    const op = { op: 'deleteRange', key: text(key), end: null, prevKv: true } as const;
    const asked = this.#record(key, { op: 'delete', expected: null });
    this.#client.call(rpcs.deleteRange, deleteRequest(op), {
      done: (response, revision, since) => {
        this.#checkAlone(op, { response_delete_range: response }, revision, since);
        const count = response.deleted === 0 ? 0 : 1;
        asked.reported(this.#now(), { kind: 'deleted', revision, count });
        this.#revisions.delete(key);
      },
      failed: (failure) => (failure === 'unknown' ? asked.unknown() : asked.rejected()),
    });
  }

  #get(key: string): void {
    const op = wholeRange({ key: text(key), end: null });
    const asked = this.#record(key, { op: 'get' });
    this.#client.call(rpcs.range, rangeRequest(op), {
      done: (response, revision, since) => {
        this.#client.world.validate.ranged(op, { revision, ...rangeResult(response) }, since);
        const [kv] = response.kvs;
        const found = kv && { value: textOf(kv.value), modRevision: kv.mod_revision };
        asked.reported(this.#now(), { kind: 'got', revision, found: found ?? null });
        this.#revisions.set(key, found?.modRevision ?? 0);
      },
      failed: () => asked.rejected(),
    });
  }

  /** Sends a random transaction. Both branches write a unique value. */
  #transact(leases: readonly number[]): void {
    const put = this.#putOf(`u${this.#client.rng.below(3)}`);
    this.#keys.leases = [...leases, 0];
    const { success, failure, ...rest } = this.#keys.txn(1);
    const op: TxnOp = { ...rest, success: [put, ...success], failure: [...failure, put] };
    this.#client.call(rpcs.txn, txnRequest(op), {
      rejections: ['duplicateKey', 'keyNotFound', 'leaseNotFound', 'compacted', 'future'],
      done: (response, revision, since) => {
        this.#check(op, response, revision, since);
        this.#written(put, revision);
      },
      failed: (why) => this.#failed(why, put, null),
    });
  }

  #range(op: RangeOp, serializable: boolean): void {
    const { validate, checkers } = this.#client.world;
    const request = { ...rangeRequest(op), serializable };
    this.#client.call(rpcs.range, request, {
      rejections: ['compacted', 'future'],
      done: (response, revision, since) => {
        validate.ranged(
          op,
          { revision, ...rangeResult(response) },
          serializable ? anyState : since,
        );
      },
      failed: (failure, { index }) => {
        if (failure === 'compacted') validate.compacted(op.revision, validate.store.compacted);
        demand(
          failure !== 'future' || op.revision > checkers.model.revisionAt(index),
          () => `revision ${op.revision} was called future after it was committed`,
        );
      },
    });
  }

  #compact(): void {
    const revision = Math.max(1, this.#keys.revision - this.#client.rng.below(20));
    this.#client.call(rpcs.compact, { revision }, { rejections: ['compacted'], mayLag: true });
  }

  #putOf(key: string): PutOp {
    const prevKv = this.#client.rng.below(2) === 0;
    return { op: 'put', key: text(key), value: text(this.#client.text()), lease: 0, prevKv };
  }

  #record(key: string, call: KeyCall): Asked<KeyReply> {
    return this.#client.world.history.askKey(this.#client.host, key, this.#now(), call);
  }

  #check(op: TxnOp, response: TxnResponse, revision: number, since: Since): void {
    const { validate } = this.#client.world;
    const { succeeded, results } = txnResult(op, response);
    validate.transacted(op, { revision, succeeded, results }, since, false);
    this.#keys.revision = revision;
  }

  #checkAlone(op: KeyOp, response: ResponseOp, revision: number, since: Since): void {
    const txn = { op: 'txn', compares: [], success: [op], failure: [] } as const;
    this.#check(txn, { succeeded: true, responses: [response] }, revision, since);
  }

  /** The revision in the header must be the one that this put has created. */
  #written(put: PutOp, revision: number): void {
    const key = textOf(put.key);
    const states = this.#client.world.checkers.model.keys.get(key);
    demand(
      states?.findLast((state) => state.revision === revision)?.value === contentOf(put),
      () => `"${contentOf(put)}" was acknowledged at revision ${revision}, which is another write`,
    );
    this.#revisions.set(key, revision);
  }

  #failed(failure: Failure, put: PutOp, asked: Asked<KeyReply> | null): void {
    this.#client.world.validate.failed(contentOf(put), failure !== 'unknown');
    if (failure === 'unknown') asked?.unknown();
    else asked?.rejected();
  }

  #now(): number {
    return this.#client.world.scheduler.nowMillis;
  }
}

function contentOf({ value }: PutOp): string {
  return textOf(value as Uint8Array);
}
