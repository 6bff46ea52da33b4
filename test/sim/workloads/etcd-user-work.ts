/**
 * An operator turns authentication on. Then it takes away the access of a guest, and gives it back,
 * many times. The guest reads, writes and watches one key all the time, at any server. Certificates
 * name both users (sim-fronts.ts).
 *
 * What must hold: the guest sees no state, and makes no write, from a time at which it had no
 * access. A call is denied only if the guest had no access at some time during the call. As in
 * etcd, a serializable read goes by the permissions that its server has, so for it that time begins
 * with the last state that this server has shown.
 */

import type { Index } from '../../../src/core/raft/types.ts';
import type { MessageType, Writable } from '../../../src/core/wire/protobuf.ts';
import * as authProto from '../../../src/proto/generated/etcdserverpb/auth.ts';
import {
  Empty,
  HeaderOnly,
  type WatchResponse,
} from '../../../src/proto/generated/etcdserverpb/kv.ts';
import { text } from '../../support/state/fixtures.ts';
import type { Since } from '../checkers/client-checker.ts';
import type { Failure } from '../checkers/etcd-checker.ts';
import { demand } from '../checkers/violation.ts';
import { guest } from '../env/sim-client-stream.ts';
import type { EtcdClient } from './etcd-client.ts';
import { rpcs } from './etcd-translation.ts';

/** The key of the guest's permission. */
const key = text('secret');

/** The operator changes the access at one step in this many. */
const changesEvery = 6;

/** A stream with at most one watch. */
interface GuestStream {
  readonly begin: () => void;
  isWatching: boolean;
}

export class EtcdUserWork {
  readonly #operator: EtcdClient;
  readonly #guest: EtcdClient;
  /** The guest's stream; null: it has none. */
  #watch: GuestStream | null = null;

  constructor(operator: EtcdClient, guestClient: EtcdClient) {
    this.#operator = operator;
    this.#guest = guestClient;
  }

  /** The guest's next step. */
  visit(): void {
    const { rng } = this.#guest;
    if (rng.below(3) === 0) for (let count = rng.between(1, 2); count > 0; count--) this.#put();
    else this.#get(rng.below(2) === 0);
    this.#watch ??= this.#openStream();
    if (!this.#watch.isWatching) this.#watch.begin();
  }

  /** The operator's next step. It sees the model, so it knows which calls have failed. */
  operate(): void {
    const { rng, world } = this.#operator;
    const { auth } = world.checkers.model;
    const { facts } = auth;
    const missing = ['root', guest].find((name) => !facts.has(`user ${name}`));
    if (missing !== undefined) {
      const options = { no_password: true };
      this.#change('UserAdd', authProto.UserAddRequest, { name: missing, options });
    } else if (!facts.has('root has root')) this.#grantRole('root');
    else if (!facts.has(`role ${guest}`)) {
      this.#change('RoleAdd', authProto.NameRequest, { name: guest });
    } else if (!facts.has('on')) this.#change('AuthEnable', Empty, {});
    else if (rng.below(changesEvery) > 0) {
      this.#operator.call(rpcs.put, { key, value: text(this.#operator.text()) }, {});
    } else if (auth.admitsGuest('keys')) this.#revoke();
    else {
      this.#grantRole(guest);
      const request = { name: guest, perm: { permType: 2, key } } as const;
      this.#change('RoleGrantPermission', authProto.RoleGrantPermissionRequest, request);
    }
  }

  #grantRole(name: string): void {
    this.#change('UserGrantRole', authProto.UserGrantRoleRequest, { user: name, role: name });
  }

  #revoke(): void {
    if (this.#operator.rng.below(2) === 0) {
      this.#change('UserRevokeRole', authProto.UserRevokeRoleRequest, { name: guest, role: guest });
    } else {
      const request = { role: guest, key };
      this.#change('RoleRevokePermission', authProto.RoleRevokePermissionRequest, request);
    }
  }

  #change<Q>(method: string, type: MessageType<Q>, request: Writable<Q>): void {
    const rpc = { path: `/etcdserverpb.Auth/${method}`, request: type, response: HeaderOnly };
    const rejections = ['userExists', 'roleExists', 'roleNotGranted', 'notGranted'] as const;
    this.#operator.call(rpc, request, { rejections, mayLag: true });
  }

  #put(): void {
    const { checkers, validate } = this.#guest.world;
    const value = this.#guest.text();
    const request = { key, value: text(value) };
    this.#guest.call(rpcs.put, request, {
      rejections: ['denied'],
      done: (_response, revision) => {
        const index = checkers.model.indexOfRevision(revision);
        this.#hadAccess(`wrote revision ${revision}`, index, index);
      },
      failed: (failure, since) => {
        validate.failed(value, failure !== 'unknown');
        this.#failed(failure, since);
      },
    });
  }

  #get(serializable: boolean): void {
    const { model } = this.#guest.world.checkers;
    const request = { key, serializable };
    this.#guest.call(rpcs.range, request, {
      rejections: ['denied'],
      isStale: serializable,
      done: (_response, revision, since) => {
        const first = Math.max(model.indexOfRevision(revision), since.index);
        const end = model.indexOfRevision(revision + 1) || Number.POSITIVE_INFINITY;
        this.#hadAccess(`read revision ${revision}`, first, end - 1);
      },
      failed: (failure, since) => this.#failed(failure, since),
    });
  }

  #openStream(): GuestStream {
    const stream = this.#guest.stream(rpcs.watch, {
      message: (response) => {
        this.#watched(response);
        if (response.canceled) watch.isWatching = false;
      },
      ended: () => {
        this.#watch = null;
      },
    });
    const begin = (): void => {
      watch.isWatching = true;
      stream.send({ create_request: { key } });
    };
    const watch = { begin, isWatching: false };
    return watch;
  }

  /** A guest who has access again may see earlier changes, as in a read of the past. */
  #watched({ events, created, canceled, compact_revision }: WatchResponse): void {
    const { checkers, marks } = this.#guest.world;
    if (canceled && !created && compact_revision === 0) marks.hit('etcd watch lost its permission');
    for (const { kv } of events) {
      const revision = kv?.mod_revision ?? 0;
      const index = checkers.model.indexOfRevision(revision);
      this.#hadAccess(`watched revision ${revision}`, index, Number.POSITIVE_INFINITY);
    }
  }

  #hadAccess(what: string, first: Index, last: Index): void {
    const { auth } = this.#guest.world.checkers.model;
    demand(auth.was('keys', true, first, last), () => `the guest ${what} without its permission`);
  }

  #failed(failure: Failure, { index }: Since): void {
    const { auth } = this.#guest.world.checkers.model;
    const isRight = failure !== 'denied' || auth.was('keys', false, index);
    demand(isRight, () => `the guest was denied, and has had its permission since entry ${index}`);
  }
}
