/**
 * Decodes the pieces of a long list of children, with the test client's reader.
 */

import { FrameReader } from '../../../../support/zookeeper/zk-codec.ts';

/** The names in these pieces, in their order. */
export function namesIn(pieces: Iterable<Uint8Array>): string[] {
  const reader = new FrameReader(Buffer.concat([...pieces]));
  const names: string[] = [];
  while (reader.remaining > 0) names.push(reader.string());
  return names;
}
