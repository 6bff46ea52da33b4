/**
 * etcd's Lease service. etcd's times are in seconds, and Quorate's in milliseconds.
 */

import type { ErrorInfo } from '../../../core/base/errors.ts';
import { textBytes } from '../../../core/base/text/byte-text.ts';
import { encode } from '../../../core/wire/protobuf.ts';
import {
  type LeaseDefinition,
  type LeaseKeepAliveResponse,
  type LeaseRequest,
  LeaseTimeToLiveResponse,
} from '../../../proto/generated/etcdserverpb/lease.ts';
import type { Handlers } from '../../../service/api/auth/guarded-calls.ts';
import { replyOf } from '../../../service/api/common/api.ts';
import {
  type Call,
  type MessageReceiver,
  noMemory,
  whileOpen,
} from '../../../service/api/grpc/methods.ts';
import { type LeaseId, leaseIdOf64 } from '../../../service/model/lease-id.ts';
import { leaseTtlMillisMax } from '../../../service/model/limits.ts';
import type { LeaseStatus } from '../../../service/proto/client/client-messages.ts';
import { GrpcFailure } from '../../../service/proto/grpc/grpc-status.ts';
import type { Outcome } from '../../../service/serving/api.ts';
import { type Need, toUseLease } from '../../../service/state/commands/auth-commands.ts';
import { keyAfter, wholeRange } from '../../../service/state/commands/built-commands.ts';
import type { Reply } from '../../../service/state/commands/commands.ts';
import type { RangeOp } from '../../../service/state/commands/key-commands.ts';
import { type EtcdContext, orFail } from './etcd-context.ts';
import { etcdError, etcdErrors } from './etcd-errors.ts';
import type { LongRanges } from './long-ranges.ts';

/**
 * The shortest time to live of a lease, seconds. etcd has this minimum with its default settings.
 */
const secondsMin = 2;

/** A LeaseKeepAlive stream is paused while this many of its renewals wait to be proposed. */
const waitingMax = 1024;

/** The estimated memory of a renewal that is not answered yet, bytes. */
const renewalBytes = 64;

const toHoldLease = ({ ID }: LeaseRequest): Need => [toUseLease(leaseIdOf64(ID))];

/** Creates the handlers of etcd's Lease service, by method name. */
export function leaseService(
  context: EtcdContext,
  longRanges: LongRanges,
): Handlers<LeaseDefinition> {
  const { replica } = context;
  return {
    leaseGrant: {
      rule: () => [],
      handle: ({ TTL, ID }, call) => {
        const ttlMillis = Math.max(secondsMin, Number(TTL)) * 1000;
        if (ttlMillis > leaseTtlMillisMax) throw new GrpcFailure(etcdErrors.leaseTtlTooLarge);
        const lease = leaseIdOf64(ID) || context.leaseId();
        const failed = (error: ErrorInfo): void => {
          call.fail(error.code === 'CONFLICT' ? etcdErrors.leaseExists : etcdError(error));
        };
        const done = (): void => {
          call.reply({ header: context.header(), ID: lease, TTL: ttlMillis / 1000 });
        };
        context.execute({ op: 'grantLease', lease, ttlMillis }, call, done, failed);
      },
    },

    leaseRevoke: {
      rule: toHoldLease,
      handle: ({ ID }, call) => {
        context.execute({ op: 'revokeLease', lease: leaseIdOf64(ID) }, call, (reply) => {
          const { revision } = replyOf(reply, 'leaseRevoked');
          call.reply({ header: context.header(revision) });
        });
      },
    },

    leaseKeepAlive: { rule: toHoldLease, open: (call) => new KeepAliveCall(context, call) },

    leaseTimeToLive: {
      rule: ({ ID, keys }) => (keys ? [{ access: 'read', lease: leaseIdOf64(ID) }] : []),
      handle: (request, call) => {
        const [ID, withKeys] = [leaseIdOf64(request.ID), request.keys];
        const gone = (): void => call.reply({ header: context.header(), ID, TTL: -1 });
        const answer = (status: LeaseStatus): void => {
          const { remainingMillis, ttlMillis, keys, more } = status;
          const TTL = Math.floor(remainingMillis / 1000);
          const grantedTTL = Math.floor(ttlMillis / 1000);
          const summary = { header: context.header(), ID, TTL, grantedTTL };
          if (!more) return call.reply({ ...summary, keys });
          // The lease has more keys than one read returns, but etcd's answer lists all of them. So
          // the range around the keys is read in pages, and filtered by the lease.
          longRanges.answer(rangeAround(context, ID), call, {
            summary: () => summary,
            part: (page) => {
              const own = page.keys.filter(({ lease }) => lease === ID);
              return encode(LeaseTimeToLiveResponse, { keys: own.map(({ key }) => key) });
            },
          });
        };
        const read = (outcome: Outcome<LeaseStatus>): void => {
          if (!outcome.ok && outcome.error.code === 'LEASE_NOT_FOUND') gone();
          else orFail(call, answer)(outcome);
        };
        replica.lease({ lease: ID, withKeys }, 'linearizable', read, whileOpen(call));
      },
    },

    leaseLeases: {
      rule: () => [{ access: 'read', lease: 'all' }],
      handle: (_request, call) =>
        replica.readState(
          orFail(call, ({ leases }) => {
            const all = leases.list(0, Number.POSITIVE_INFINITY);
            call.reply({ header: context.header(), leases: all.map((ID) => ({ ID })) });
          }),
          whileOpen(call),
        ),
    },
  };
}

/** The smallest range that contains all keys of a lease, and perhaps other keys. Unlike the lease's
 * own list of keys, a range can be read at a fixed revision. */
function rangeAround({ state, replica }: EtcdContext, lease: LeaseId): RangeOp {
  const { first, last } = state.leases.keyBounds(lease);
  const end = keyAfter(textBytes(last)) ?? new Uint8Array(0);
  return {
    ...wholeRange({ key: textBytes(first), end }),
    keysOnly: true,
    revision: replica.revision,
  };
}

/** Serves one LeaseKeepAlive stream. Its renewals are batched, with one command in flight at a
 * time. A lease that no longer exists is answered with a time to live of 0. */
class KeepAliveCall implements MessageReceiver<LeaseRequest> {
  readonly #context: EtcdContext;
  readonly #call: Call<LeaseKeepAliveResponse>;
  /** The leases that the next command will renew. Empty unless a command is in flight. */
  readonly #waiting: LeaseId[] = [];
  /** The number of renewals whose memory is reserved in the client's memory account. */
  #counted = 0;
  #isRenewing = false;
  #hasEnded = false;

  constructor(context: EtcdContext, call: Call<LeaseKeepAliveResponse>) {
    this.#context = context;
    this.#call = call;
  }

  message({ ID }: LeaseRequest): void {
    if (this.#call.account?.tryReserveKept(renewalBytes) === false) throw new GrpcFailure(noMemory);
    this.#counted += 1;
    if (this.#waiting.push(leaseIdOf64(ID)) === waitingMax) this.#call.setPaused(true);
    this.#renew();
  }

  /** Called when the client has stopped sending. The stream ends only after all renewals are
   * answered. */
  ended(): void {
    this.#hasEnded = true;
    this.#renew();
  }

  /** Called when the client has left. The command in flight goes on, so its memory is counted as
   * abandoned. */
  cancelled(): void {
    this.#call.account?.reserveAbandoned({ transit: 0, kept: this.#counted * renewalBytes });
    this.#release(this.#counted);
  }

  #release(renewals: number): void {
    this.#counted -= renewals;
    this.#call.account?.releaseKept(renewals * renewalBytes);
  }

  #renew(): void {
    if (this.#isRenewing) return;
    const [context, call] = [this.#context, this.#call];
    const leases = this.#waiting.splice(0);
    if (leases.length === 0) {
      if (this.#hasEnded) call.end();
      return;
    }
    // The header must have the revision from before the renewal. With a later revision, a client
    // could assume that keys still exist although they were deleted.
    const { revision } = context.replica;
    const answer = orFail(call, (reply: Reply) => {
      const header = context.header(revision);
      for (const [at, ttlMillis] of replyOf(reply, 'leasesRenewed').ttls.entries()) {
        call.send({ header, ID: leases[at], TTL: Math.floor(ttlMillis / 1000) });
      }
    });
    this.#isRenewing = true;
    context.session.executeRepeatable({ op: 'renewLeases', leases }, (outcome) => {
      answer(outcome);
      if (call.isClosed) return this.#release(this.#counted);
      this.#release(leases.length);
      this.#isRenewing = false;
      this.#renew();
    });
    if (leases.length >= waitingMax) call.setPaused(false);
  }
}
