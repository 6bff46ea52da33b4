/**
 * Random states of streams, as they travel.
 */

import * as fc from 'fast-check';
import type { StreamState } from '../../../src/service/model/data.ts';
import { streamViewsReported } from '../../../src/service/model/limits.ts';
import { counter, force, positive, withAdded } from './basic-arbitraries.ts';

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
  retention: withAdded(force, {
    recordsMax: fc.option(positive),
    bytesMax: fc.option(positive),
    ageMillisMax: fc.option(positive),
  }),
});
