/**
 * Answers the console's queries about streams, from what this server has applied.
 */

import type { StreamState } from '../../machine/commands/commands.js';
import type { GroupState } from '../../machine/commands/group-commands.js';
import type { RecordsRead, StreamsListed } from '../../replica/api.js';
import { type Answers, charsOf, outcomeOf } from './context.js';

/** Most streams and records in an answer. */
const streamsMax = 100;
const recordsMax = 50;

/** Most bytes that are read for one answer, and that are shown of one record. */
const readBytesMax = 512 * 1024;
const shownBytesMax = 2048;

/** By their names. */
export const streamQueries: Answers<'streams' | 'records'> = {
  streams: {
    stamp: ({ replica }) => replica.appliedIndex,
    answer: async (args, { replica }) => {
      const page = { prefix: args.text('prefix'), after: args.text('from'), limit: streamsMax };
      const { streams, more } = await outcomeOf<StreamsListed>((answer) => {
        replica.streams(page, 'stale', answer);
      });
      return { rows: streams, next: more ? (streams.at(-1)?.name ?? null) : null };
    },
  },
  records: {
    stamp: ({ replica }) => replica.appliedIndex,
    answer: async (args, { replica }) => {
      const [stream, seq, timeMillis] = [
        args.text('stream'),
        args.whole('seq'),
        args.whole('time'),
      ];
      const state = await outcomeOf<StreamState>((answer) => replica.tail(stream, 'stale', answer));
      const groups = await outcomeOf<readonly GroupState[]>((answer) => {
        replica.groups(stream, 'stale', answer);
      });
      const backwards = seq === 0 && timeMillis === 0;
      const first = backwards ? 0 : Math.max(seq, state.firstSeq);
      const from = seq === 0 && timeMillis > 0 ? { timeMillis } : { seq: first };
      const range = { from, backwards, limit: recordsMax, bytesMax: readBytesMax };
      const { records } = await outcomeOf<RecordsRead>((answer) => {
        replica.readRecords(stream, range, 'stale', answer);
      });
      const rows = records.map(({ seq, timeMillis: time, key = null, data }) => {
        return {
          seq,
          time,
          key,
          data: charsOf(data.subarray(0, shownBytesMax)),
          bytes: data.length,
        };
      });
      return { state, groups, rows };
    },
  },
};
