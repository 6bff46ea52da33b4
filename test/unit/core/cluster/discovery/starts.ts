/**
 * Intents and secrets for tests of a server that looks for its cluster.
 */

import {
  type Intent,
  intentOf,
  type StartFacts,
} from '../../../../../src/core/cluster/bootstrap/rules/intent.ts';
import type { Secrets } from '../../../../../src/core/cluster/join/join-deps.ts';
import { openSecrets } from '../../../../sim/env/sim-secrets.ts';

/** The intent of an empty server without settings, but for these facts. */
export function intentWith(facts: Partial<StartFacts> = {}): Intent {
  return intentOf({
    ...{ directory: 'empty', peers: 'none', expect: null, usesMdns: true, leader: false },
    ...{ hasLostData: false, isReplica: false, awaitsRestore: false, hasAnyPort: false },
    ...facts,
  });
}

/** The secrets of an open server. */
export const secrets: Secrets = Object.assign(openSecrets(), { greet: async () => null });
