/**
 * The log of a stopped server and the machine that it makes, in this process: to measure how fast
 * the server's own code reads, without a socket.
 */

import { wholeMachine } from '../../src/admin/stopped-backup.js';
import { memberIdentity, openStoppedLog } from '../../src/admin/stopped-directory.js';
import { closeOpened } from '../../src/replica/data-directory.js';
import { RecordReader } from '../../src/replica/reads/record-reader.js';
import { withState } from '../../src/server/directory/snapshots.js';
import { EventLog } from '../storage/wal-fixture.js';

/** A reader of all records there are, from disk alone, and what closes the log. */
export interface StoppedLog {
  readonly reader: RecordReader;
  readonly close: () => Promise<void>;
}

/** Opens the log in a data directory. */
export async function openStopped(data: string): Promise<StoppedLog> {
  const { membership } = await memberIdentity(data, 'there is nothing to read');
  const opened = await openStoppedLog(data, membership);
  const whole = await withState(data, membership.clusterId, opened, { log: new EventLog() });
  const { store } = opened;
  const machine = await wholeMachine(whole);
  const reader = new RecordReader({ machine, store, core: { entriesInMemory: () => null } });
  return { reader, close: () => new Promise((closed) => closeOpened(whole, closed)) };
}
