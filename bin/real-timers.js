/**
 * The timers that Node had when the package was imported. The build puts them in place of the
 * global ones, in Quorate and in the packages that it uses. Otherwise a test with fake timers would
 * stop a client or server for good: a fake timer that is pending at the end of a test never fires.
 */

import { performance } from 'node:perf_hooks';
import * as timers from 'node:timers';

export const { clearImmediate, clearInterval, clearTimeout } = timers;
export const { setImmediate, setInterval, setTimeout } = timers;
export const { queueMicrotask } = globalThis;

const now = performance.now.bind(performance);

export { now as 'performance.now' };
