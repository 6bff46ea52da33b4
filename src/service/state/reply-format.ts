/**
 * The byte format of replies. Sessions and idempotency keys store replies in this format, and a
 * leader sends them to the server that has forwarded a command.
 */

import { list, record, u16, union, type Variants } from '../../core/base/encoding/format.ts';
import { logPosition } from '../../core/machine/core-commands.ts';
import { authReplies } from './commands/auth-commands.ts';
import { clusterReplies } from './commands/cluster-commands.ts';
import type { Reply, SingleReply } from './commands/commands.ts';
import { groupReplies } from './commands/group-commands.ts';
import { leaseReplies } from './commands/lease-commands.ts';
import { sharedWritesMax } from './commands/shared-entry.ts';
import { keyReplies } from './keys/key-format.ts';
import { streamReplies } from './streams/stream-format.ts';
import { znodeReplies } from './zookeeper/znode-commands.ts';

const single: Variants<SingleReply, 'kind'> = {
  ...clusterReplies,
  ...leaseReplies,
  ...keyReplies,
  ...streamReplies,
  ...groupReplies,
  ...authReplies,
  ...znodeReplies,
};

const one = union<SingleReply, 'kind'>('kind', single, 'a reply');
const replies = list(u16, one, sharedWritesMax, 'replies');

/** The byte format of the reply to any command. */
export const reply = union<Reply, 'kind'>(
  'kind',
  { ...single, shared: { code: 17, body: record({ ...logPosition, replies }) } },
  'a reply',
);
