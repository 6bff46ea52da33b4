/**
 * The methods about leases.
 */

import { type LeaseId, leaseIdOf64, leaseNotFound } from '../../../model/lease-id.ts';
import { leasesPerCommandMax, leaseTtlMillisDefault } from '../../../model/limits.ts';
import type { LeaseStatus } from '../../../proto/client/client-messages.ts';
import type { LeasesListed } from '../../../serving/api.ts';
import { toUseLease } from '../../../state/commands/auth-commands.ts';
import type { Reply } from '../../../state/commands/commands.ts';
import { denialOf, principalOf } from '../../auth/guarded-calls.ts';
import { type Backend, replyOf } from '../../common/api.ts';
import { type Call, whileOpen } from '../../grpc/methods.ts';
import {
  badRequest,
  consistencyOf,
  expect,
  grpcError,
  type Methods,
  manyRows,
  orFail,
  writing,
} from '../calls.ts';

/** The handlers of the methods about leases, by method name. */
export function leaseMethods(backend: Backend) {
  const { replica } = backend;
  return {
    grantLease: writing({
      command: ({ lease, ttlMillis }) => ({
        op: 'grantLease',
        lease: leaseIdOf64(lease),
        ttlMillis: ttlMillis || leaseTtlMillisDefault,
      }),
      response: (reply) => {
        const { lease, ttlMillis } = expect(reply, 'leaseGranted');
        return { lease: String(lease), ttlMillis };
      },
    }),

    keepAlive: {
      rule: ({ lease }) => [toUseLease(leaseIdOf64(lease))],
      handle: ({ lease }, call) => {
        renew(backend, [leaseIdOf64(lease)], call, ([ttlMillis = 0]) => {
          if (ttlMillis > 0) call.reply({ lease, ttlMillis });
          else call.fail(grpcError(leaseNotFound(leaseIdOf64(lease))));
        });
      },
    },

    renewLeases: renewLeasesMethod(backend),

    revokeLease: writing({
      command: ({ lease }) => ({ op: 'revokeLease', lease: leaseIdOf64(lease) }),
      response: (reply) => expect(reply, 'leaseRevoked'),
    }),

    getLease: {
      rule: ({ lease, withKeys }) =>
        withKeys ? [{ access: 'read', lease: leaseIdOf64(lease) }] : [],
      reads: ({ withKeys }) => !withKeys,
      handle: (request, call) => {
        const answer = orFail(call, (status: LeaseStatus) => {
          call.reply({ ...status, remainingMillis: Math.floor(status.remainingMillis) });
        });
        const asked = { lease: leaseIdOf64(request.lease), withKeys: request.withKeys };
        replica.lease(asked, consistencyOf(request), answer, whileOpen(call));
      },
    },

    listLeases: {
      rule: () => [{ access: 'read', lease: 'all' }],
      reads: manyRows,
      handle: (request, call) => {
        const answer = orFail(call, ({ leases, more }: LeasesListed) => {
          call.reply({ leases: leases.map(String), more });
        });
        const page = {
          after: leaseIdOf64(request.after),
          limit: request.limit || leasesPerCommandMax,
        };
        replica.leases(page, consistencyOf(request), answer, whileOpen(call));
      },
    },
  } satisfies Partial<Methods>;
}

/** The handler of RenewLeases. If the client may not renew some of the leases, the others are still
 * renewed. */
function renewLeasesMethod(backend: Backend): Methods['renewLeases'] {
  return {
    rule: () => [],
    handle: (request, call) => {
      if (request.leases.length > leasesPerCommandMax) {
        throw badRequest(`one call renews at most ${leasesPerCommandMax} leases`);
      }
      const leases = request.leases.map(leaseIdOf64);
      const denials = () => {
        // The check of a lease's permission reads all that the lease holds, so each id is checked
        // only once.
        const byId = new Map(
          [...new Set(leases)].map((id) => [id, denialOf(call, [toUseLease(id)])]),
        );
        return leases.map((id) => byId.get(id) ?? null);
      };
      const answer = (ttlMillis: readonly number[]): void => call.reply({ ttlMillis });
      if (denials().every((denial) => denial === null)) return renew(backend, leases, call, answer);
      // The local permissions may be outdated, so the server catches up before it denies a renewal.
      backend.local.catchUp((error) => {
        const denied = denials();
        const denial = error ?? (denied.includes(null) ? null : (denied[0] ?? null));
        if (denial !== null) {
          backend.authorizer.reject(principalOf(call), 'RenewLeases', denial);
          return call.fail(grpcError(denial));
        }
        // A denied lease is replaced by the id 0, which no lease has. Its result is then 0.
        const allowed = leases.map((lease, at) => (denied[at] === null ? lease : 0));
        renew(backend, allowed, call, answer);
      });
    },
  };
}

function renew<R>(
  { session }: Backend,
  leases: readonly LeaseId[],
  call: Call<R>,
  done: (ttlsMillis: readonly number[]) => void,
): void {
  const answer = orFail(call, (reply: Reply) => done(replyOf(reply, 'leasesRenewed').ttls));
  session.executeRepeatable({ op: 'renewLeases', leases }, answer);
}
