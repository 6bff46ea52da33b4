/**
 * Random values of what operators are told.
 */

import * as fc from 'fast-check';
import type { PlanReport, QuorumReport, WhyReport } from '../../src/wire/client/client-messages.js';
import { counter, line } from './basic-arbitraries.js';

const names = fc.array(line, { maxLength: 4 });

const quorum: fc.Arbitrary<QuorumReport> = fc.record({
  voters: names,
  alive: names,
  majority: counter,
  tolerates: fc.integer({ min: -9, max: 9 }),
  survives: line,
});

/** What the leader would change. */
export const plan: fc.Arbitrary<PlanReport> = fc.record({
  leader: line,
  term: counter,
  configurationIndex: counter,
  outcome: fc.constantFrom('change' as const, 'rest' as const),
  reason: line,
  evidence: names,
  changes: names,
  now: quorum,
  during: fc.option(fc.record({ old: quorum, next: quorum })),
  after: fc.option(quorum),
  lags: fc.array(fc.record({ memberId: fc.nat(), entries: fc.nat() }), { maxLength: 3 }),
});

/** The state of one server. */
export const why: fc.Arbitrary<WhyReport> = fc.record({
  name: line,
  memberId: fc.option(counter),
  state: fc.constantFrom(
    'voter' as const,
    'standby' as const,
    'learner' as const,
    'replica' as const,
    'leaving' as const,
    'joining' as const,
    'removed' as const,
    'unknown' as const,
  ),
  lines: names,
});
