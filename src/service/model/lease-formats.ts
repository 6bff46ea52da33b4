/**
 * The byte formats of the ids of leases.
 */

import { checked, type Format, i64, numbers } from '../../core/base/encoding/format.ts';
import type { LeaseId } from './lease-id.ts';

/** The id of a lease, or 0. */
export const leaseId: Format<LeaseId> = i64;

/** A list of lease ids, in the compact format `numbers`. An id that does not fit there (negative, 0
 * or a bigint) is written as 0, and follows after the list as 8 bytes. */
export const leaseIds: Format<readonly LeaseId[]> = {
  write: (writer, ids) => {
    numbers.write(
      writer,
      ids.map((id) => (isCounter(id) ? id : 0)),
    );
    for (const id of ids) if (!isCounter(id)) writer.i64(id);
  },
  read: (reader) => numbers.read(reader).map((number) => number || otherId.read(reader)),
};

const otherId = checked(leaseId, (id) => !isCounter(id), 'an id with more bytes than it needs');

function isCounter(id: LeaseId): id is number {
  return typeof id === 'number' && id > 0;
}
