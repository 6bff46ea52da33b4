/**
 * Carries out what an operator asks for in the console. The caller has checked that they may.
 *
 * Invariant: a write changes a key only if the key is still as the operator saw it.
 */

import { QuorateError } from '../../base/errors.js';
import { keyBytesMax, txnOpsMax } from '../../base/limits.js';
import { textBytes } from '../../machine/commands/byte-text.js';
import type { Reply } from '../../machine/commands/commands.js';
import type { Compare, KeyOp } from '../../machine/commands/key-commands.js';
import type { ReplicaApi } from '../../replica/api.js';
import type { OperatorRequest } from '../../wire/client/client-messages.js';
import { Args } from './args.js';
import { operate, outcomeOf } from './context.js';
import type { Actions } from './messages.js';
import { changeUsers, type UserMeans } from './users.js';

/** What an action works with. */
export interface Means extends UserMeans {
  /** It acts in the name of the operator. */
  readonly replica: Pick<ReplicaApi, 'operate'>;
  /** Largest value, bytes. */
  readonly recordBytesMax: number;
  /** Makes a backup. @returns the path at which the page can fetch it */
  readonly backup: () => Promise<string>;
}

/** By their names. Each resolves with one line for the operator, or rejects with QuorateError. */
export const actions: Readonly<
  Record<keyof Actions, (args: Args, means: Means) => Promise<string>>
> = {
  write,
  transfer: (args, { replica }) => done(replica, { type: 'transferLeader', to: nameOf(args) }),
  remove: (args, { replica }) => {
    return done(replica, { type: 'removeMember', name: nameOf(args), force: false });
  },
  setPolicy: (args, { replica }) =>
    done(replica, { type: 'setPolicy', text: args.text('text', 1000) }),
  changeUsers,
  backup: (_, { backup }) => backup(),
};

/** A name must fit into a message to the leader. */
function nameOf(args: Args): string {
  const name = args.text('name', 64);
  if (/^[\w.-]+$/.test(name)) return name;
  throw new QuorateError('BAD_REQUEST', 'name must be the name of a member');
}

async function done(replica: Means['replica'], request: OperatorRequest): Promise<string> {
  return (await operate(replica, request, 'done')).message;
}

async function write(args: Args, { session, recordBytesMax }: Means): Promise<string> {
  const compares: Compare[] = [];
  const success: KeyOp[] = [];
  for (const given of args.list('changes', txnOpsMax)) {
    const change = new Args(given);
    const key = textBytes(change.bytes('key', keyBytesMax));
    const expected = change.isNull('expected') ? null : change.whole('expected');
    if (expected !== null) {
      compares.push({ key, end: null, relation: '=', target: { of: 'mod', number: expected } });
    }
    if (change.isNull('value')) success.push({ op: 'deleteRange', key, end: null, prevKv: false });
    else {
      const value = textBytes(change.bytes('value', recordBytesMax));
      // An edited key keeps its lease.
      success.push({ op: 'put', key, value, lease: expected ? null : 0, prevKv: false });
    }
  }
  const reply = await outcomeOf<Reply>((answer) => {
    session.execute({ op: 'txn', compares, success, failure: [] }, answer);
  });
  if (reply.kind === 'txn' && reply.succeeded) return `saved in revision ${reply.revision}`;
  throw new QuorateError('CONFLICT', 'a key exists already, or someone has changed it meanwhile');
}
