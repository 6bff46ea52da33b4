/**
 * Writes the events of the Raft core to the log, with the names of the members concerned.
 */

import type { Log } from '../../base/log.js';
import { noMember } from '../../raft/types.js';
import type { Peers } from '../links/peers.js';
import type { CoreNote } from './driver.js';

/** Events logged at debug level: intermediate steps, and what every failover causes. */
const routine: ReadonlySet<string> = new Set([
  'campaign',
  'configuration entered',
  'log cut',
  'snapshot needed',
  'transfer begun',
]);

/** Logs an event of the core, with the name of the member concerned. */
export function logNote(note: CoreNote, log: Log, peers: Pick<Peers, 'member'>): void {
  const fields = named(note.fields, peers);
  if (routine.has(note.event)) log.debug(fields, note.event);
  else log.info(fields, note.event);
}

/** Adds the name for the member id in the fields, as `server`: `name` is this server's own. */
function named(fields: CoreNote['fields'], peers: Pick<Peers, 'member'>): CoreNote['fields'] {
  const id = fields['leader'] ?? fields['member'] ?? fields['to'] ?? fields['from'];
  if (typeof id !== 'number' || id === noMember) return fields;
  const server = peers.member(id)?.name;
  return server === undefined ? fields : { ...fields, server };
}
