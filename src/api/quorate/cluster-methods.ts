/**
 * The methods about the cluster itself, for operators.
 */

import { assert } from '../../base/assert.js';
import { joinBytes } from '../../base/join-bytes.js';
import type { CanStopRequest, CanStopResponse } from '../../generated/quorate/v1/quorate.js';
import { type Call, whileOpen } from '../../grpc/methods.js';
import type { Writable } from '../../grpc/protobuf.js';
import { action, toChangeMembers, toWrite } from '../../machine/commands/auth-commands.js';
import { noKeys } from '../../machine/commands/built-commands.js';
import type { LogRead } from '../../replica/api.js';
import type { OperatorReply, OperatorRequest } from '../../wire/client/client-messages.js';
import { encodeEntry } from '../../wire/log/entry-codec.js';
import { type Backend, statusFor } from '../base/api.js';
import { principalOf, type Rule } from '../base/guarded-calls.js';
import { consistencyOf, failure, type Methods, manyRows, orFail, shortText } from './calls.js';

/** Returns a link to the console; null: it is off. @param hasToken it logs in as root */
export type ConsoleLink = (hasToken: boolean) => string | null;

/** Several times what all settings take together. */
const policyBytesMax = 4096;

/** The methods by their names. */
export function clusterMethods({ replica, authorizer }: Backend, consoleLink: ConsoleLink) {
  /** Passes a request to the leader. Its reply is of the given type. */
  const operate = <Type extends OperatorReply['type'], R>(
    call: Call<R>,
    [request, type]: readonly [OperatorRequest, Type],
    response: (reply: Extract<OperatorReply, { readonly type: Type }>) => Writable<R>,
  ): void => {
    const answer = orFail(call, (reply: OperatorReply) => {
      assert(reply.type === type, 'a reply is of the type of its request');
      call.reply(response(reply as Parameters<typeof response>[0]));
    });
    if (type === 'done') call.wrote?.();
    authorizer.operate(principalOf(call), request, answer);
  };
  /** The machine does not check the permission for a change, so the server first catches up. */
  const changing = <Request>(rule: Rule<Request>, ask: (request: Request) => OperatorRequest) => ({
    rule,
    catchesUp: true,
    handle: (request: Request, call: Call<{ readonly message: string }>) =>
      operate(call, [ask(request), 'done'], (done) => done),
  });
  return {
    status: { rule: 'status', handle: (_, call) => call.reply(statusFor(replica, call.client)) },
    members: { rule: 'user', handle: (_, call) => call.reply(statusFor(replica, call.client)) },
    confirmedStatus: {
      rule: 'status',
      reads: manyRows,
      handle: (_, call) => {
        const answer = orFail(call, () => call.reply(statusFor(replica, call.client)));
        replica.readKeys(noKeys, 'linearizable', answer);
      },
    },

    plan: {
      rule: 'user',
      handle: (_, call) => operate(call, [{ type: 'plan' }, 'plan'], ({ plan }) => plan),
    },
    why: {
      rule: 'user',
      handle: ({ name }, call) => operate(call, [{ type: 'why', name }, 'why'], ({ why }) => why),
    },
    history: {
      rule: 'user',
      handle: (_, call) => operate(call, [{ type: 'history' }, 'history'], (history) => history),
    },
    getPolicy: {
      rule: 'user',
      handle: (_, call) =>
        operate(call, [{ type: 'policy' }, 'policy'], ({ policy }) => {
          return { index: policy.index, settings: policy.words };
        }),
    },

    setPolicy: changing(
      () => [toWrite(action('policy'))],
      ({ text }) => ({ type: 'setPolicy', text: shortText('text', text, policyBytesMax) }),
    ),
    transferLeader: changing(toChangeMembers, ({ name }) => ({ type: 'transferLeader', to: name })),
    leave: changing(toChangeMembers, ({ name }) => ({ type: 'leave', name })),
    removeMember: changing(toChangeMembers, (request) => ({ type: 'removeMember', ...request })),
    drain: changing(toChangeMembers, ({ name }) => ({ type: 'drain', name })),
    undrain: changing(toChangeMembers, ({ name }) => ({ type: 'undrain', name })),
    canStop: { rule: 'user', handle: (request, call) => canStop(authorizer, request, call) },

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
      reads: manyRows,
      handle: (request, call) => {
        const answer = orFail(call, (frame: Uint8Array) => call.reply({ frame }));
        replica.backup(request, consistencyOf(request), answer);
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

/** The leader says no by a rejection. For the caller that is an answer, and no error. */
function canStop(
  authorizer: Backend['authorizer'],
  { names, zone }: CanStopRequest,
  call: Call<CanStopResponse>,
): void {
  const yes = orFail(call, (reply: OperatorReply) => {
    assert(reply.type === 'done', 'a reply is of the type of its request');
    call.reply({ canStop: true, message: reply.message });
  });
  authorizer.operate(principalOf(call), { type: 'canStop', names, zone }, (outcome) => {
    if (outcome.ok || outcome.error.code !== 'CHANGE_REFUSED') yes(outcome);
    else call.reply({ canStop: false, message: outcome.error.message });
  });
}
