/**
 * The lease of an etcd client, and the lock that it takes with it, like a session of Go's package
 * `concurrency`. Sometimes the client abandons its lease, also while it holds the lock.
 *
 * What must hold: at the revision in the header of `Lock`, the client's key is the oldest of the
 * queue. The key remains until the client unlocks or the lease ends. A lease lives as long as its
 * renewals have promised (lease-checker.ts), and is reported as lost only if it is.
 */

import type { LeaseRequest } from '../../../src/proto/generated/etcdserverpb/lease.ts';
import { text } from '../../support/state/fixtures.ts';
import type { HeaderCheck } from '../checkers/etcd-checker.ts';
import { demand } from '../checkers/violation.ts';
import { textOf } from '../models/machine-model.ts';
import type { EtcdClient, EtcdStream } from './etcd-client.ts';
import { rpcs } from './etcd-translation.ts';

const lockName = 'mutex';

interface Session {
  readonly lease: number;
  /** The client may rely on the lease until then, monotonic milliseconds. */
  validUntil: number;
  /** Its key while it holds the lock. */
  key: string | null;
}

/** A renewal without an answer. */
interface Renewal {
  readonly lease: number;
  readonly sentMillis: number;
  readonly header: HeaderCheck;
}

export class EtcdLockWork {
  readonly #client: EtcdClient;
  #session: Session | null = null;
  /** It waits for a lease, for the lock, or for its release. */
  #isBusy = false;
  #keepAlive: EtcdStream<LeaseRequest> | null = null;
  #renewals: Renewal[] = [];

  constructor(client: EtcdClient) {
    this.#client = client;
  }

  /** Its lease, if it has one. */
  get leases(): readonly number[] {
    return this.#session === null ? [] : [this.#session.lease];
  }

  /** How long the client still considers a lease valid, milliseconds. */
  believedMillis(lease: number): number {
    if (this.#session?.lease !== lease) return 0;
    return Math.max(0, this.#session.validUntil - this.#client.process.monotonicMillis());
  }

  /** Does the next step at random, or nothing. */
  ask(): void {
    const { rng } = this.#client;
    const session = this.#session;
    if (this.#isBusy) return;
    if (session === null) this.#grant();
    else if (rng.below(30) === 0) this.#leave(session);
    else if (session.key === null) this.#lock(session);
    else if (rng.below(3) === 0) this.#unlock(session, session.key);
  }

  /** Gives up its lease, unless it needs it to wait for the lock. */
  rest(): void {
    if (!this.#isBusy && this.#session !== null) this.#leave(this.#session);
  }

  #grant(): void {
    const { process, rng } = this.#client;
    const sentMillis = process.monotonicMillis();
    this.#isBusy = true;
    const request = { TTL: rng.between(2, 4) };
    this.#client.call(rpcs.grant, request, {
      mayLag: true,
      done: ({ ID, TTL }) => {
        this.#isBusy = false;
        this.#session = { lease: Number(ID), validUntil: sentMillis + TTL * 1000, key: null };
        this.#renewLater(this.#session, (TTL * 1000) / 3);
      },
      failed: () => {
        this.#isBusy = false;
      },
    });
  }

  /** Revokes the lease, or lets it expire. */
  #leave({ lease }: Session): void {
    this.#session = null;
    if (this.#client.rng.below(2) === 0) return;
    this.#client.call(rpcs.revoke, { ID: lease }, { rejections: ['leaseNotFound'] });
  }

  #renewLater(session: Session, pauseMillis: number): void {
    const { process } = this.#client;
    process.after(pauseMillis, () => {
      if (this.#session !== session) return;
      this.#keepAlive ??= this.#client.stream(rpcs.keepAlive, {
        message: ({ header, ID, TTL }) => {
          // Responses may overtake each other. The oldest request gives the shortest promise.
          const renewal = this.#renewals.find(({ lease }) => lease === Number(ID));
          demand(renewal !== undefined, () => `lease ${ID} was renewed without a request`);
          this.#renewals = this.#renewals.filter((other) => other !== renewal);
          renewal.header(header, false);
          this.#renewed(renewal, TTL * 1000);
        },
        ended: () => {
          this.#keepAlive = null;
          this.#renewals = [];
        },
      });
      const header = this.#keepAlive.send({ ID: session.lease });
      this.#renewals.push({ lease: session.lease, sentMillis: process.monotonicMillis(), header });
      this.#renewLater(session, pauseMillis);
    });
  }

  #renewed({ lease, sentMillis }: Renewal, ttlMillis: number): void {
    if (ttlMillis === 0) this.#lost(lease);
    else if (this.#session?.lease === lease) this.#session.validUntil = sentMillis + ttlMillis;
  }

  #lost(lease: number): void {
    demand(!this.#lives(lease), () => `lease ${lease} was reported as lost, and lives`);
    if (this.#session?.lease === lease) this.#session = null;
  }

  #lock(session: Session): void {
    const { world, rng } = this.#client;
    this.#isBusy = true;
    const request = { name: text(lockName), lease: session.lease };
    this.#client.call(rpcs.lock, request, {
      rejections: ['lockWithoutLease', 'sessionExpired'],
      waitsForEver: rng.below(2) === 0,
      done: ({ key }, revision, since) => {
        this.#isBusy = false;
        session.key = textOf(key);
        const holder = this.#holderAt(revision);
        demand(
          holder === session.key && holder === `${lockName}/${session.lease.toString(16)}`,
          () => `${session.key} got the lock at revision ${revision}, where ${holder} holds it`,
        );
        const before = this.#holderAt(world.checkers.model.revisionAt(since.index)) ?? holder;
        if (before !== holder) world.marks.hit('etcd lock passed on');
      },
      failed: (failure) => {
        this.#isBusy = false;
        if (failure === 'lockWithoutLease' || failure === 'sessionExpired')
          this.#lost(session.lease);
      },
    });
  }

  #unlock(session: Session, key: string): void {
    const holder = this.#holderAt(this.#client.world.validate.store.revision);
    demand(holder === key || !this.#lives(session.lease), () => `${key} has lost its lock`);
    session.key = null;
    this.#isBusy = true;
    const request = { key: text(key) };
    this.#client.call(rpcs.unlock, request, {
      done: () => {
        this.#isBusy = false;
      },
      failed: () => {
        this.#isBusy = false;
        // The deletion may still happen, and would then hit the next lock of this lease.
        this.#leave(session);
      },
    });
  }

  /** The oldest key of the queue in the model. */
  #holderAt(revision: number): string | undefined {
    const keys = this.#client.world.validate.store.states[revision] ?? [];
    const queue = keys.filter(({ key }) => key.startsWith(`${lockName}/`));
    return queue.sort((a, b) => a.createRevision - b.createRevision)[0]?.key;
  }

  #lives(lease: number): boolean {
    return this.#client.world.checkers.model.leases.leases.has(lease);
  }
}
