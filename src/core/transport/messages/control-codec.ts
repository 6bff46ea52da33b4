/**
 * Encodes the channel `control`. A writer cuts texts and lists to their limits. A reader rejects
 * those that exceed them.
 */

import * as v from 'valibot';
import { Control } from '../../../proto/generated/core/quorate/peer/v1/peer.ts';
import { line, list, validated } from '../../base/encoding/schemas.ts';
import { oneLine } from '../../base/text/one-line.ts';
import { logBase, logBaseToJson } from '../../storage/codecs/configuration-codec.ts';
import { decodeRare, encodeRare } from '../../wire/rare-messages.ts';
import { errorForRemote, forRemote } from '../../wire/status/remote-view.ts';
import { type ControlMessage, controlSchema } from './peer-messages.ts';

/** Largest control message, bytes. */
export const controlBytesMax = 256 * 1024;

/** Largest encoded response that fits a control message, bytes. */
export const responseBytesMax = 250 * 1024;

const message = { type: Control, name: 'control', bytesMax: controlBytesMax };

const forReading = controlSchema({ line, list }, v.pipe(v.string(), v.parseJson(), logBase));

const forWriting = controlSchema(
  {
    line: (bytesMax) =>
      v.pipe(
        v.string(),
        v.transform((text) => oneLine(text, bytesMax)),
      ),
    list: (item, countMax) =>
      v.pipe(
        v.array(item),
        v.transform((all) => all.slice(0, countMax)),
      ),
  },
  logBase,
);

/** Writes a message. @throws WireError if an id or a name is not valid, or it is still too large */
export function encodeControl(control: ControlMessage): Uint8Array {
  const cut = validated(forWriting, control, message.name);
  const value = cut.type === 'joined' ? { ...cut, base: logBaseToJson(cut.base) } : cut;
  const body = { $case: cut.type, value } as Control['body'];
  return encodeRare(message, { ref: 'ref' in cut ? cut.ref : 0, body });
}

/** Reads a message. @throws WireError if it is malformed or exceeds a limit */
export function decodeControl(bytes: Uint8Array): ControlMessage {
  const { ref, body } = decodeRare(message, bytes);
  return validated(forReading, { ...body?.value, type: body?.$case, ref }, message.name);
}

/** Removes loopback addresses from a control message that comes from or goes to another machine,
 * where they would lead to the wrong host. */
export function controlForRemote(message: ControlMessage): ControlMessage {
  switch (message.type) {
    case 'joined':
    case 'peers':
      return { ...message, peers: message.peers.map(forRemote) };
    case 'sighting': {
      const named = message.named && { named: { peers: message.named.peers.map(forRemote) } };
      return { ...message, sees: message.sees.map(forRemote), ...named };
    }
    case 'rejected':
      return { ...message, error: errorForRemote(message.error) };
    default:
      return message;
  }
}
