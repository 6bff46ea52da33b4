/**
 * Carries out what an operator asks for in the console. The caller has checked that they may.
 *
 * Invariant: a write changes a key only if the key is still as the operator saw it.
 */

import { QuorateError } from '../../base/errors.js';
import { keyBytesMax, txnOpsMax } from '../../base/limits.js';
import { decodeUtf8 } from '../../base/utf8.js';
import { textBytes } from '../../machine/commands/byte-text.js';
import type { Reply } from '../../machine/commands/commands.js';
import type { Compare, KeyOp } from '../../machine/commands/key-commands.js';
import type { ZnodeReply } from '../../machine/commands/znode-commands.js';
import type { ReplicaApi } from '../../replica/api.js';
import type { OperatorRequest } from '../../wire/client/client-messages.js';
import { Args } from './args.js';
import { operate, outcomeOf } from './context.js';
import type { Actions, Change } from './messages.js';
import { changeUsers, type UserContext } from './users.js';

/** With their default settings, ZooKeeper's clients can still read a node of this size. */
const znodeBytesMax = 1_000_000;

/** What an action works with. */
export interface ActionContext extends UserContext {
  /** It acts in the name of the operator. */
  readonly replica: Pick<ReplicaApi, 'operate'>;
  /** Largest value, bytes. */
  readonly recordBytesMax: number;
  /** The user has proved to be an operator, so the ACLs of znodes do not apply. */
  readonly isSignedIn: boolean;
  /** Makes a backup. @returns the path at which the page can fetch it */
  readonly backup: () => Promise<string>;
}

/** By their names. Each resolves with one line for the operator, or rejects with QuorateError. */
export const actions: Readonly<
  Record<keyof Actions, (args: Args, context: ActionContext) => Promise<string>>
> = {
  write,
  deleteStream,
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
  if (/^(?:id:)?[\w.-]+$/.test(name)) return name;
  throw new QuorateError('BAD_REQUEST', 'name must be the name of a member');
}

async function done(replica: ActionContext['replica'], request: OperatorRequest): Promise<string> {
  return (await operate(replica, request, 'done')).message;
}

async function deleteStream(args: Args, { session }: ActionContext): Promise<string> {
  const order = {
    op: 'deleteStream',
    stream: args.text('stream'),
    existedAt: args.whole('id'),
  } as const;
  await outcomeOf<Reply>((answer) => session.execute(order, answer));
  return 'the stream is deleted';
}

function write(args: Args, context: ActionContext): Promise<string> {
  const changes = args.list('changes', txnOpsMax).map((given): Change => {
    const change = new Args(given);
    return {
      key: change.bytes('key', keyBytesMax),
      value: change.isNull('value') ? null : change.bytes('value', context.recordBytesMax),
      expected: change.isNull('expected') ? null : change.whole('expected'),
    };
  });
  return (args.text('space') === 'znodes' ? writeZnodes : writeKeys)(changes, context);
}

async function writeKeys(changes: readonly Change[], { session }: ActionContext): Promise<string> {
  const compares: Compare[] = [];
  const success: KeyOp[] = [];
  for (const { key: name, value, expected } of changes) {
    const key = textBytes(name);
    if (expected !== null) {
      compares.push({ key, end: null, relation: '=', target: { of: 'mod', number: expected } });
    }
    if (value === null) success.push({ op: 'deleteRange', key, end: null, prevKv: false });
    else {
      // An edited key keeps its lease.
      const lease = expected ? null : 0;
      success.push({ op: 'put', key, value: textBytes(value), lease, prevKv: false });
    }
  }
  const reply = await outcomeOf<Reply>((answer) => {
    session.execute({ op: 'txn', compares, success, failure: [] }, answer);
  });
  if (reply.kind === 'txn' && reply.succeeded) return `saved in revision ${reply.revision}`;
  throw new QuorateError('CONFLICT', 'a key exists already, or someone has changed it meanwhile');
}

async function writeZnodes(changes: readonly Change[], context: ActionContext): Promise<string> {
  const edits = changes.map(({ key, value, expected }) => {
    if ((value?.length ?? 0) > znodeBytesMax) {
      throw new QuorateError('TOO_LARGE', `a znode may have ${znodeBytesMax} bytes at most`);
    }
    const path = decodeUtf8(textBytes(key)) ?? '';
    return { path, data: value === null ? null : textBytes(value), expected };
  });
  const reply = await outcomeOf<Reply>((answer) => {
    context.session.execute({ op: 'editZnodes', isSuper: context.isSignedIn, edits }, answer);
  });
  return `saved with zxid 0x${(reply as ZnodeReply).zxid.toString(16)}`;
}
