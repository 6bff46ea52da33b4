/**
 * The methods about the cluster itself, for operators.
 */

import { joinBytes } from '../../../../core/base/encoding/join-bytes.ts';
import { encodeEntry } from '../../../../core/storage/codecs/entry-codec.ts';
import type {
  OperatorMethod,
  OperatorRequest,
  OperatorResponse,
} from '../../../../core/wire/operator-methods.ts';
import type { LogRead } from '../../../serving/api.ts';
import { action, toChangeMembers, toWrite } from '../../../state/commands/auth-commands.ts';
import { noKeys } from '../../../state/commands/built-commands.ts';
import { denialOf, principalOf } from '../../auth/guarded-calls.ts';
import { visibleMembers, withPermissions } from '../../auth/program-access.ts';
import { type Backend, statusFor } from '../../common/api.ts';
import { type Call, whileOpen } from '../../grpc/methods.ts';
import { consistencyOf, failure, type Methods, manyRows, orFail, shortText } from '../calls.ts';

/** Returns a link to the web console; null: the console is off.
 * @param hasToken the link contains a token that logs in as root */
export type ConsoleLink = (hasToken: boolean) => string | null;

/** The longest text of SetPolicy, bytes: several times what all settings take together. */
const policyBytesMax = 4096;

/** The most evicted members that a confirmed status lists, which keeps it below 100 KB. */
const evictedIdsMax = 10_000;

/** The handlers of the methods for operators, by method name. */
export function clusterMethods({ replica, authorizer }: Backend, consoleLink: ConsoleLink) {
  /** Makes the handler of a method that the replica executes, or forwards to the leader. */
  const operating = (type: OperatorMethod) => (fields: object, call: Call<OperatorResponse>) => {
    const answer = orFail(call, (response: OperatorResponse) => call.reply(response));
    authorizer.operate(principalOf(call), { ...fields, type } as OperatorRequest, answer);
  };
  /** Makes the handler of a method that changes the cluster. The state machine does not check the
   * permission for such a change, so the server catches up before its own check. */
  const changing = (type: OperatorMethod) => ({
    rule: toChangeMembers,
    catchesUp: true,
    handle: (request: object, call: Call<OperatorResponse>) => {
      call.wrote?.();
      operating(type)(request, call);
    },
  });
  const statusOf = <Response>(call: Call<Response>) =>
    statusFor(replica, call.client, denialOf(call, 'root') === null);
  return {
    status: { rule: 'status', handle: (_, call) => call.reply(statusOf(call)) },
    members: {
      rule: 'user',
      handle: (_, call) => {
        const principal = principalOf(call);
        withPermissions(authorizer, principal, () => {
          if (call.isClosed) return;
          const feed = visibleMembers(authorizer, principal, () => {});
          const programs = feed.take()?.programs.filter(({ health }) => health !== 'left') ?? [];
          feed.stop();
          call.reply({ ...statusOf(call), programs });
        });
      },
    },
    confirmedStatus: {
      rule: 'status',
      reads: manyRows,
      handle: (_, call) => {
        const answer = orFail(call, () => {
          const evicted = replica.state?.members.tombstones.filter(({ mayRejoin }) => mayRejoin);
          const evictedIds = (evicted ?? []).slice(-evictedIdsMax).map(({ id }) => id);
          call.reply({ ...statusOf(call), evictedIds });
        });
        replica.readKeys(noKeys, 'linearizable', answer);
      },
    },

    plan: { rule: 'user', handle: operating('plan') },
    why: { rule: 'user', handle: operating('why') },
    history: { rule: 'user', handle: operating('history') },
    getPolicy: { rule: 'user', handle: operating('getPolicy') },
    canStop: { rule: 'user', handle: operating('canStop') },

    setPolicy: {
      rule: () => [toWrite(action('policy'))],
      catchesUp: true,
      handle: ({ text }, call) =>
        changing('setPolicy').handle({ text: shortText('text', text, policyBytesMax) }, call),
    },
    transferLeader: changing('transferLeader'),
    leave: changing('leave'),
    removeMember: changing('removeMember'),
    drain: changing('drain'),
    undrain: changing('undrain'),

    ...backupMethods(replica),

    consoleLink: {
      rule: 'status',
      handle: (_, call) => {
        const link = consoleLink(principalOf(call).isRoot);
        if (link !== null) return call.reply({ message: link });
        const message = 'the console of this server is off: start it with --console read';
        throw failure({ code: 'NOT_FOUND', message });
      },
    },
  } satisfies Partial<Methods>;
}

function backupMethods(replica: Backend['replica']) {
  return {
    backup: {
      rule: 'root',
      savesCopy: ({ stale }) => stale === true,
      reads: manyRows,
      handle: (request, call) => {
        const answer = orFail(call, (frame: Uint8Array) => call.reply({ frame }));
        replica.backup({ ...request, connection: call.account }, consistencyOf(request), answer);
      },
    },
    readLog: {
      rule: 'root',
      reads: manyRows,
      handle: ({ from }, call) => {
        const answer = orFail(call, ({ entries, ...applied }: LogRead) =>
          call.reply({ ...applied, entries: joinBytes(entries.map(encodeEntry)) }),
        );
        replica.readLog(from, answer, whileOpen(call));
      },
    },
  } satisfies Partial<Methods>;
}
