/**
 * What a record says about a server with default settings and no trouble. Tests add who it is.
 */

import type { MemberRecord } from '../../../src/core/transport/messages/member-record.ts';

/** The fields of a record that do not identify its server. */
export const plainFacts = {
  machineVersion: 1,
  zone: null,
  host: null,
  role: 'any',
  startedAt: 0,
  writeMillis: 0,
  unlinkedVoters: 0,
  unlinked: [],
  loopDelayMillis: 0,
  localHealth: 0,
  disk: 'well',
  standbys: null,
  unhealthy: [],
  stateHash: null,
  phase: 'running',
  leaving: false,
} satisfies Partial<MemberRecord>;
