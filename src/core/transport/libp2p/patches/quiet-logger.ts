/**
 * A logger for libp2p that logs nothing. The transport itself logs what operators need, and libp2p
 * would log several lines per message. libp2p's own logger costs more calls, even when it is off.
 */

import type { ComponentLogger, Logger } from '@libp2p/interface';

const nothing = (): void => undefined;

const quiet: Logger = Object.assign(nothing, {
  error: nothing,
  trace: nothing,
  enabled: false,
  newScope: (): Logger => quiet,
});

/** The `logger` option of every libp2p node. */
export const quietLogger: ComponentLogger = { forComponent: () => quiet };
