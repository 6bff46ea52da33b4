/**
 * Whether a cluster was ever used. Only an unused cluster may be given up, so that its server can
 * join another one (docs/adr/0007). The state machine decides which commands count as use.
 */

import type { ErrorInfo } from '../base/errors.ts';

/** The error for writes and joins after a cluster was given up. */
export const givenUpError: ErrorInfo = {
  code: 'STOPPING',
  message: 'this server gives up its unused cluster, to join another one: connect again',
};

/** Whether a cluster was never used, is in use, or was given up by its only server. The stage
 * changes only once: from `unused` to one of the others. */
export type ClusterStage = 'unused' | 'used' | 'givenUp';
