/**
 * The byte format of replies. Sessions and idempotency keys store replies in this format, and a
 * leader sends them to the server that has forwarded a command.
 */

import { record, union } from '../base/encoding/format.js';
import { error } from '../base/encoding/rejection-format.js';
import { logPosition } from './command-format.js';
import { authReplies } from './commands/auth-commands.js';
import { clusterReplies } from './commands/cluster-commands.js';
import type { Reply } from './commands/commands.js';
import { groupReplies } from './commands/group-commands.js';
import { leaseReplies } from './commands/lease-commands.js';
import { keyReplies } from './keys/key-format.js';
import { streamReplies } from './streams/stream-format.js';
import { znodeReplies } from './zookeeper/znode-commands.js';

/** The byte format of the reply to any command. */
export const reply = union<Reply, 'kind'>(
  'kind',
  {
    ...clusterReplies,
    ...leaseReplies,
    ...keyReplies,
    ...streamReplies,
    ...groupReplies,
    ...authReplies,
    ...znodeReplies,
    rejected: { code: 6, body: record({ ...logPosition, error }) },
  },
  'a reply',
);
