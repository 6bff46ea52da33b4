/**
 * The bootstrap record and its signatures as JSON, checked field by field. Messages and the data
 * folder use the same form. Only the limits of texts are checked here. Membership checks whether a
 * record may be signed, and whether a signature is valid.
 */

import { unreachable } from '../../base/assert.js';
import type { FoundingMember, SignedBootstrap } from '../../base/bootstrap-record.js';
import { readAddressList, withAddressList } from '../bytes/address-list.js';
import type { JsonFields } from '../bytes/json-fields.js';
import { messageBytesMax } from '../bytes/refusal-format.js';
import { hexIdDigits, nameBytesMax, peerIdBytesMax } from '../bytes/text-limits.js';
import type { BootstrapMessage } from './peer-messages.js';

/** Most founding members of one cluster: EXPECT goes to 99. */
const foundingMembersMax = 128;

/** Most servers in one sighting. */
const seenMax = 128;

/** Hexadecimal digits of a signature: Ed25519 takes 128, RSA up to 1024. */
const signatureDigits = { min: 2, max: 2048 } as const;

/** Reads a record with its signatures. @throws WireError for a field that is missing or wrong. */
export function signedBootstrapFrom(fields: JsonFields): SignedBootstrap {
  const record = fields.object('record');
  return {
    record: {
      format: record.counter('format'),
      clusterName: record.label('clusterName', nameBytesMax),
      foundingMembers: record.objects('foundingMembers', foundingMembersMax).map(serverFrom),
      nonce: record.hex('nonce', hexIdDigits.min, hexIdDigits.max),
    },
    signatures: fields.objects('signatures', foundingMembersMax).map((each) => {
      return {
        peerId: each.label('peerId', peerIdBytesMax),
        signature: each.hex('signature', signatureDigits.min, signatureDigits.max),
      };
    }),
  };
}

/** Reads a message of a bootstrap. @throws WireError for a field that is missing or wrong. */
export function bootstrapMessageFrom(
  type: BootstrapMessage['type'],
  fields: JsonFields,
): BootstrapMessage {
  switch (type) {
    case 'sighting':
      return {
        type,
        expect: fields.counter('expect', 1),
        hasPeers: fields.flag('hasPeers'),
        sawCluster: fields.flag('sawCluster'),
        isSigned: fields.flag('isSigned'),
        sees: fields.objects('sees', seenMax).map((seen) => {
          return {
            peerId: seen.label('peerId', peerIdBytesMax),
            incarnation: seen.hex('incarnation', hexIdDigits.min, hexIdDigits.max),
            addresses: readAddressList(seen),
          };
        }),
      };
    case 'bootstrapOffer':
      return { type, bootstrap: signedBootstrapFrom(fields.object('bootstrap')) };
    case 'bootstrapRefused':
      return {
        type,
        recordId: fields.hex('recordId', hexIdDigits.min, hexIdDigits.max),
        never: fields.flag('never'),
        reason: fields.line('reason', messageBytesMax),
      };
    default:
      return unreachable(type);
  }
}

/** Cuts the lists of a sighting to the lengths that readers accept. */
export function trimmedSighting(
  sighting: Extract<BootstrapMessage, { type: 'sighting' }>,
): BootstrapMessage {
  return { ...sighting, sees: sighting.sees.slice(0, seenMax).map(withAddressList) };
}

/** Reads a server that creates or joins a cluster. @throws WireError for a wrong field. */
export function serverFrom(fields: JsonFields): FoundingMember {
  return {
    peerId: fields.label('peerId', peerIdBytesMax),
    incarnation: fields.hex('incarnation', hexIdDigits.min, hexIdDigits.max),
    name: fields.label('name', nameBytesMax),
  };
}
