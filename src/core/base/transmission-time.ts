/**
 * How much longer the timeout for large data is than the timeout for a small message. On a distant
 * or slow network, a server would otherwise take a transfer in progress for a dead peer.
 */

/** The extra time for any transfer of a megabyte or more, milliseconds. With TCP's slow start, an
 * idle connection needs about ten round trips to carry its first megabyte. */
const startMillis = 2000;

/** The extra time for each megabyte, milliseconds. On slower networks, the caller tries again with
 * a longer timeout. */
const megabyteMillis = 1000;

/** Returns the extra time for this many bytes that are sent together, milliseconds; 0 below one
 * megabyte. */
export function transmissionMillis(bytes: number): number {
  const megabytes = Math.floor(bytes / 1_000_000);
  return megabytes === 0 ? 0 : startMillis + megabytes * megabyteMillis;
}
