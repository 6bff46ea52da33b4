/**
 * Gossip without information: only the leader's own contact counts, and silence counts half.
 */

import type { HealthSource } from '../../../../src/core/cluster/membership/member-tracker.ts';

export const noGossip: HealthSource = {
  health: () => ({ update: 'unknown', deadForMillis: 0 }),
  localHealthGood: () => true,
  record: () => null,
  crashesAgoMillis: () => [],
};
