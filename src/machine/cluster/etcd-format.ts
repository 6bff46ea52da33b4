/**
 * The byte formats of alarms and of the listings of members: commands, replies and snapshot rows.
 */

import {
  type Fields,
  type Format,
  flag,
  list,
  record,
  text,
  u16,
  u64,
  word,
} from '../../encoding/format.js';
import { type CommandFormats, place, type RowFormats, sessionTag } from '../command-format.js';
import {
  type Alarm,
  type Listing,
  type Listings,
  listingLimits,
  type SetAlarm,
  type SetListings,
} from '../commands/cluster-commands.js';
import type { AlarmRow, ListingsRow } from '../snapshot/state-rows.js';

const id: Format<bigint> = {
  write: (writer, value) => writer.i64(BigInt.asIntN(64, value)),
  read: (reader) => BigInt.asUintN(64, BigInt(reader.i64())),
};

const alarm: Fields<Alarm> = { type: word<Alarm['type']>(['NOSPACE', 'CORRUPT']), member: id };

const alarmCommands: CommandFormats<SetAlarm> = {
  // `frees`, because an alarm may reject the commands that free space.
  setAlarm: {
    code: 40,
    weight: 'frees',
    body: record({ tag: sessionTag, ...alarm, isRaised: flag }),
  },
};

const alarmRows: RowFormats<AlarmRow> = { alarm: { code: 40, body: record(alarm) } };

/** Formats of alarms. */
export const alarmFormat = {
  commands: alarmCommands,
  replies: { alarmSet: { code: 40, body: record({ ...place, wasRaised: flag }) } },
  rows: alarmRows,
};

const line = text(listingLimits.urlBytes, 'URL');
const urls = list(u16, line, listingLimits.urls, 'URLs');
const listing = record<Listing>({
  id,
  peerId: line,
  peerUrls: urls,
  clientUrls: urls,
  isLearner: flag,
});
const listings: Fields<Listings> = {
  index: u64,
  listings: list(u16, listing, listingLimits.listings, 'members'),
};

const listingCommands: CommandFormats<SetListings> = {
  setListings: { code: 41, weight: 'keeps', body: record({ tag: sessionTag, ...listings }) },
};

const listingRows: RowFormats<ListingsRow> = { listings: { code: 41, body: record(listings) } };

/** Formats of the listings of members. */
export const listingFormat = {
  commands: listingCommands,
  replies: { listingsSet: { code: 41, body: record(place) } },
  rows: listingRows,
};
