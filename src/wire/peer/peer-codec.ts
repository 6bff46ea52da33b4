/**
 * Encodes the messages between servers other than Raft's. `forward` is frequent (every write
 * through a follower uses it) and encoded by hand: type u8 · ref u64 · body. `control` is rare and
 * JSON: it is readable, and can get new fields. Each field is checked and copied into a new object.
 */

import { unreachable } from '../../base/assert.js';
import { type ErrorCode, type ErrorInfo, errorTable } from '../../base/errors.js';
import { commandBytesMax } from '../../base/limits.js';
import { oneLine } from '../../base/one-line.js';
import { reply } from '../../machine/formats.js';
import { clusterRelations, startupStates } from '../../membership/bootstrap/first-start.js';
import { addressBytesMax, readAddressList, withAddressList } from '../bytes/address-list.js';
import { ByteReader } from '../bytes/byte-reader.js';
import { ByteWriter } from '../bytes/byte-writer.js';
import { decodeJson, encodeJson, type JsonFields } from '../bytes/json-fields.js';
import { error as anyError, messageBytesMax } from '../bytes/refusal-format.js';
import { hexIdDigits, nameBytesMax, peerIdBytesMax } from '../bytes/text-limits.js';
import { WireError } from '../bytes/wire-error.js';
import { logBaseFrom } from '../log/configuration-codec.js';
import { bootstrapMessageFrom, serverFrom, trimmedSighting } from './bootstrap-codec.js';
import type { ControlMessage, ForwardMessage, PeerAddresses } from './peer-messages.js';
import { plainPlan, plainWhy, planFrom, whyFrom } from './report-codec.js';

/** Largest control message, bytes. */
export const controlBytesMax = 256 * 1024;

/** Most servers in one address list. */
export const peersMax = 256;

const forwardCode = { execute: 1, executed: 2, notExecuted: 3 } as const;
const errorCodes = Object.keys(errorTable) as readonly ErrorCode[];
const forwardHeadBytes = 9;

const writer = new ByteWriter();

/** Writes a message of the channel `forward`. @throws WireError when a field is over its limit. */
export function encodeForward(message: ForwardMessage): Uint8Array {
  // A message that failed half-way may have left its bytes.
  writer.discard();
  if (message.type === 'execute') writer.ensure(forwardHeadBytes + message.command.length);
  writer.u8(forwardCode[message.type]);
  writer.u64(message.ref);
  switch (message.type) {
    case 'execute':
      checkCommandBytes(message.command.length);
      writer.raw(message.command);
      break;
    case 'executed':
      writer.u64(message.index);
      writer.u64(message.term);
      reply.write(writer, message.reply);
      break;
    case 'notExecuted':
      anyError.write(writer, message.error);
      break;
    default:
      return unreachable(message);
  }
  return writer.finish();
}

/** Reads a message of the channel `forward`; a command is a view. @throws WireError when it is not
 * whole. */
export function decodeForward(bytes: Uint8Array): ForwardMessage {
  const reader = new ByteReader(bytes);
  const type = reader.u8();
  const ref = reader.u64();
  if (type === forwardCode.execute) {
    checkCommandBytes(reader.remaining);
    return { type: 'execute', ref, command: reader.raw(reader.remaining) };
  }
  const message = readAnswer(type, ref, reader);
  reader.expectEnd('a forward message');
  return message;
}

/**
 * Writes a message of the channel `control`. Lists and texts are cut to their limits.
 * @throws WireError when the message is still over `controlBytesMax`.
 */
export function encodeControl(message: ControlMessage): Uint8Array {
  return encodeJson(trimmed(message), controlBytesMax, 'a control message');
}

/** The most addresses in a `discoveryQuery`. */
const seedsMax = 64;

const controlTypes = [
  'join',
  'joined',
  'discoveryQuery',
  'discoveryReply',
  'transferLeader',
  'removeMember',
  'leave',
  'plan',
  'why',
  'planned',
  'explained',
  'done',
  'refused',
  'peers',
  'removed',
  'sighting',
  'bootstrapOffer',
  'bootstrapRefused',
] as const satisfies readonly ControlMessage['type'][];

/** Reads a message of the channel `control`. @throws WireError when a field is missing or wrong. */
export function decodeControl(bytes: Uint8Array): ControlMessage {
  const fields = decodeJson(bytes, controlBytesMax, 'control');
  const type = fields.oneOf('type', controlTypes);
  switch (type) {
    case 'join':
      return joinRequest(fields);
    case 'joined':
      return joined(fields);
    case 'discoveryQuery':
    case 'discoveryReply':
      return discoveryMessage(type, fields);
    case 'transferLeader':
      return { type, ref: fields.counter('ref'), to: fields.line('to', nameBytesMax) };
    case 'removeMember':
      return {
        type,
        ref: fields.counter('ref'),
        name: fields.label('name', nameBytesMax),
        // Older versions do not send it.
        force: fields.has('force') && fields.flag('force'),
      };
    case 'leave':
    case 'why':
      return { type, ref: fields.counter('ref'), name: fields.label('name', nameBytesMax) };
    case 'plan':
      return { type, ref: fields.counter('ref') };
    case 'planned':
      return { type, ref: fields.counter('ref'), plan: planFrom(fields.object('plan')) };
    case 'explained':
      return { type, ref: fields.counter('ref'), why: whyFrom(fields.object('why')) };
    case 'done':
      return { type, ref: fields.counter('ref'), message: fields.line('message', messageBytesMax) };
    case 'refused':
      return { type, ref: fields.counter('ref'), error: error(fields.object('error')) };
    case 'peers':
      return { type, peers: peers(fields) };
    case 'sighting':
    case 'bootstrapOffer':
    case 'bootstrapRefused':
      return bootstrapMessageFrom(type, fields);
    case 'removed':
      return {
        type,
        memberId: fields.counter('memberId', 1),
        index: fields.counter('index', 1),
        // Older versions do not send it. Then the removal is permanent.
        mayRejoin: fields.has('mayRejoin') && fields.flag('mayRejoin'),
      };
    default:
      return unreachable(type);
  }
}

function checkCommandBytes(count: number): void {
  if (count <= commandBytesMax) return;
  throw new WireError(`a command of ${count} bytes, more than the ${commandBytesMax} allowed`);
}

function readAnswer(type: number, ref: number, reader: ByteReader): ForwardMessage {
  switch (type) {
    case forwardCode.executed:
      return {
        type: 'executed',
        ref,
        index: reader.u64(),
        term: reader.u64(),
        reply: reply.read(reader),
      };
    case forwardCode.notExecuted:
      return { type: 'notExecuted', ref, error: anyError.read(reader) };
    default:
      throw new WireError(`a forward message of unknown type ${type}`);
  }
}

function trimmed(message: ControlMessage): ControlMessage {
  switch (message.type) {
    case 'peers':
    case 'joined':
      return { ...message, peers: trimmedPeers(message.peers) };
    case 'discoveryQuery':
      return { ...message, seeds: message.seeds.slice(0, seedsMax) };
    case 'planned':
      return { ...message, plan: plainPlan(message.plan) };
    case 'explained':
      return { ...message, why: plainWhy(message.why) };
    case 'done':
      return { ...message, message: oneLine(message.message, messageBytesMax) };
    case 'refused':
      return { ...message, error: trimmedError(message.error) };
    case 'sighting':
      return trimmedSighting(message);
    case 'bootstrapRefused':
      return { ...message, reason: oneLine(message.reason, messageBytesMax) };
    default:
      return message;
  }
}

function trimmedPeers(list: readonly PeerAddresses[]): readonly PeerAddresses[] {
  return list
    .slice(0, peersMax)
    .map(({ peerId, addresses }) => withAddressList({ peerId, addresses }));
}

function trimmedError(error: ErrorInfo): ErrorInfo {
  const { message, leader, retryAfterMillis } = error;
  return {
    ...error,
    message: oneLine(message, messageBytesMax),
    ...(leader === undefined ? {} : { leader: withAddressList(leader) }),
    ...(retryAfterMillis === undefined ? {} : { retryAfterMillis: Math.ceil(retryAfterMillis) }),
  };
}

function discoveryMessage(
  type: 'discoveryQuery' | 'discoveryReply',
  fields: JsonFields,
): ControlMessage {
  const ref = fields.counter('ref');
  return type === 'discoveryQuery'
    ? { type, ref, seeds: fields.lines('seeds', seedsMax, addressBytesMax) }
    : { type, ref, answer: fields.oneOf('answer', [...clusterRelations, ...startupStates]) };
}

function joinRequest(fields: JsonFields): ControlMessage {
  return {
    type: 'join',
    ref: fields.counter('ref'),
    member: serverFrom(fields.object('member')),
    // Older versions do not send it.
    machineVersion: fields.has('machineVersion') ? fields.counter('machineVersion', 1) : 1,
  };
}

function joined(fields: JsonFields): ControlMessage {
  return {
    type: 'joined',
    ref: fields.counter('ref'),
    clusterId: fields.hex('clusterId', hexIdDigits.min, hexIdDigits.max),
    memberId: fields.counter('memberId', 1),
    base: logBaseFrom(fields.raw('base')),
    lastIndex: fields.counter('lastIndex'),
    peers: peers(fields),
  };
}

function peers(fields: JsonFields): readonly PeerAddresses[] {
  return fields.objects('peers', peersMax).map((peer) => {
    return {
      peerId: peer.label('peerId', peerIdBytesMax),
      addresses: readAddressList(peer),
    };
  });
}

function error(fields: JsonFields): ErrorInfo {
  const leader = fields.has('leader') ? fields.object('leader') : null;
  return {
    code: fields.oneOf('code', errorCodes),
    message: fields.line('message', messageBytesMax),
    ...(leader && {
      leader: { name: leader.line('name', nameBytesMax), addresses: readAddressList(leader) },
    }),
    ...(fields.has('retryAfterMillis') && { retryAfterMillis: fields.counter('retryAfterMillis') }),
    ...(fields.has('expected') && { expected: fields.counter('expected') }),
  };
}
