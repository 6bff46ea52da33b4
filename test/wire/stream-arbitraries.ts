/**
 * Random states of streams, as they travel.
 */

import * as fc from 'fast-check';
import { streamViewsReported } from '../../src/base/limits.js';
import type { StreamState } from '../../src/machine/commands/commands.js';
import type { ReadRange, StreamRecord } from '../../src/wire/client/client-messages.js';
import { bytes, counter, label, positive } from './basic-arbitraries.js';

const view = fc.record({ view: counter, firstSeq: counter, endSeq: fc.option(positive) });

/** The state of a stream. */
export const streamState: fc.Arbitrary<StreamState> = fc.record({
  id: counter,
  firstSeq: counter,
  nextSeq: counter,
  bytes: counter,
  fence: counter,
  views: fc.oneof(
    fc.array(view, { maxLength: 3 }),
    fc.array(view, { minLength: streamViewsReported, maxLength: streamViewsReported }),
  ),
  retention: fc.record({
    recordsMax: fc.option(positive),
    bytesMax: fc.option(positive),
    ageMillisMax: fc.option(positive),
  }),
});

/** Which records to read: often the plain way, forwards from a sequence. */
export const readRange: fc.Arbitrary<ReadRange> = fc.record(
  {
    from: fc.oneof(fc.record({ seq: counter }), fc.record({ timeMillis: counter })),
    backwards: fc.boolean(),
    limit: counter,
    bytesMax: fc.oneof(fc.constant(0), counter),
    key: label,
    existedAt: counter,
  },
  { requiredKeys: ['from', 'backwards', 'limit', 'bytesMax'] },
);

/** A record, with or without a key. */
export const streamRecord: fc.Arbitrary<StreamRecord> = fc.record(
  { seq: counter, index: counter, term: counter, timeMillis: counter, data: bytes, key: label },
  { requiredKeys: ['seq', 'index', 'term', 'timeMillis', 'data'] },
);
