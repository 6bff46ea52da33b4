/**
 * Encodes the handshake. It comes from unknown peers, so it is small, and every field has a limit.
 * The membership layer checks whether the handshake fits (cluster, version, incarnation).
 */

import * as v from 'valibot';
import * as proto from '../../../proto/generated/core/quorate/peer/v1/peer.ts';
import { addressBytesMax, withAddressList } from '../../base/encoding/address-list.ts';
import {
  counter,
  hex,
  line,
  positive,
  type Schema,
  validated,
} from '../../base/encoding/schemas.ts';
import {
  addresses,
  decodeRare,
  encodeRare,
  hexId,
  name,
  version,
} from '../../wire/rare-messages.ts';
import type { Handshake } from './handshake.ts';

/** Largest handshake, bytes. The longest addresses take a third of it. */
export const handshakeBytesMax = 8192;

/** The longest reason, bytes. It has a server's name, and an address twice. */
const reasonBytesMax = 1024;

const message = { type: proto.Handshake, name: 'handshake', bytesMax: handshakeBytesMax };

const schema: Schema<Handshake> = v.object({
  clusterName: name,
  clusterId: v.nullish(hexId, null),
  memberId: v.nullish(positive, null),
  incarnation: hexId,
  name,
  version,
  protocol: counter,
  addresses,
  reachedYouAt: v.exactOptional(line(addressBytesMax)),
  run: v.exactOptional(v.object({ id: hex(16, 16), wasLinked: v.boolean() })),
  formerClusterId: v.exactOptional(hexId),
  mayGiveUp: v.exactOptional(v.boolean()),
  takesClusterName: v.exactOptional(v.boolean()),
  restored: v.exactOptional(v.object({ clusterId: hexId, index: counter, group: v.array(name) })),
  replaces: v.exactOptional(v.object({ clusterIds: v.array(hexId) })),
  whyReplaced: v.exactOptional(line(reasonBytesMax)),
  waitsForSpace: v.exactOptional(v.boolean()),
});

/** Writes a handshake. @throws WireError if the peer would reject it */
export function encodeHandshake(handshake: Handshake): Uint8Array {
  const bytes = encodeRare(message, withAddressList(handshake));
  decodeHandshake(bytes);
  return bytes;
}

/** Reads a handshake. @throws WireError if it is malformed or exceeds a limit */
export function decodeHandshake(bytes: Uint8Array): Handshake {
  return validated(schema, decodeRare(message, bytes), message.name);
}
