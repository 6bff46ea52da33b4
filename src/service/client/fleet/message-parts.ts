/**
 * Checks the topic and the data of a message, before anything is sent.
 */

import * as v from 'valibot';
import { label } from '../../../core/base/encoding/schemas.ts';
import { invalidInput, QuorateError } from '../../../core/base/errors.ts';
import { messageBytesMax, topicBytesMax } from '../../model/limits.ts';
import { encodeValue } from '../support/structured.ts';

const topicLine = label(topicBytesMax);

/** Returns a valid topic. @throws QuorateError BAD_REQUEST */
export function topicOf(topic: unknown): string {
  if (typeof topic === 'string' && v.is(topicLine, topic)) return topic;
  throw invalidInput(`topic must be one line of text, of 1 to ${topicBytesMax} bytes`);
}

/** Encodes data. @param name names it in errors. @throws QuorateError BAD_REQUEST, TOO_LARGE */
export function encoded(value: unknown, name: string): Uint8Array {
  const bytes = encodeValue(value, name);
  if (bytes.length <= messageBytesMax) return bytes;
  const size = `it has ${bytes.length} bytes, and may have ${messageBytesMax}`;
  throw new QuorateError('TOO_LARGE', `${name} cannot be sent: ${size}`);
}
