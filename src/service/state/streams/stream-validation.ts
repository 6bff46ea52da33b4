/**
 * Checks whether an append or a change of a stream is allowed. An error changes nothing, and
 * contains the value that would have been right. The result depends only on the stream's state, so
 * the result is the same on every replica. A stream that does not exist counts as a new one: view
 * 1, open and empty.
 */

import { unreachable } from '../../../core/base/assert.ts';
import { lengthOf } from '../../../core/base/encoding/join-bytes.ts';
import type { ErrorInfo } from '../../../core/base/errors.ts';
import { commandBytesMax } from '../../../core/base/limits.ts';
import { utf8Length } from '../../../core/base/text/utf8.ts';
import type { Index } from '../../../core/raft/types.ts';
import type { Retention } from '../../model/data.ts';
import { batchRecordsMax, leaseTtlMillisMax, recordKeyBytesMax } from '../../model/limits.ts';
import type { StreamChange } from '../commands/commands.ts';
import type { AppendConditions, AppendOp } from '../commands/key-commands.ts';
import type { Stream } from './stream.ts';
import { streamViewsMax } from './stream-views.ts';

/** The error for more records than one entry may have. */
export const tooManyRecords: ErrorInfo = {
  code: 'TOO_LARGE',
  message: `an append has at most ${batchRecordsMax} records`,
};

/** Returns why an append is invalid for any stream, such as too many records; null: it is valid. */
export function validateRecords({ records, key, delayMillis }: AppendOp): ErrorInfo | null {
  if (records.length === 0) return bad('an append needs at least one record');
  if (records.length > batchRecordsMax) return tooManyRecords;
  if (lengthOf(records) > commandBytesMax) {
    return { code: 'TOO_LARGE', message: `an append has at most ${commandBytesMax} bytes` };
  }
  if (key !== undefined && (key === '' || utf8Length(key) > recordKeyBytesMax)) {
    return bad(`the key of a record has 1 to ${recordKeyBytesMax} bytes`);
  }
  if (delayMillis === undefined || (delayMillis >= 1 && delayMillis <= leaseTtlMillisMax)) {
    return null;
  }
  return bad(`a delay is 1 to ${leaseTtlMillisMax} ms`);
}

/** Returns NOT_FOUND if the stream that existed at the log index `existedAt` was deleted since,
 * even if a new stream has its name. Null: it is still that stream, or `existedAt` is undefined. */
export function validateSameStream(
  stream: { readonly id: Index } | null | undefined,
  name: string,
  existedAt: Index | undefined,
): ErrorInfo | null {
  if (existedAt === undefined || (stream != null && stream.id <= existedAt)) return null;
  const message = `the stream "${name}" was deleted: discard its positions and fences`;
  return { code: 'NOT_FOUND', message };
}

/** Checks the condition `lastOfKey` of an append: that the last record with the append's key has
 * the expected sequence number. Returns the error, or null. */
export function validateLastOfKey(stream: Stream | undefined, append: AppendOp): ErrorInfo | null {
  const { key, conditions } = append;
  if (conditions?.lastOfKey === undefined) return null;
  if (key === undefined) return bad('a condition on the last record of a key needs a key');
  const expected = stream?.lastOfKey(key) ?? 0;
  if (expected === conditions.lastOfKey) return null;
  const message = `the last record of this key is ${expected}, not ${conditions.lastOfKey}`;
  return { code: 'CONFLICT', message, expected };
}

/** Checks an append's view, fencing token and expected sequence number, and that the stream is not
 * sealed. Returns the error, or null. */
export function validateAppend(
  stream: Stream | undefined,
  conditions: AppendConditions | undefined,
): ErrorInfo | null {
  const { expectSeq = null, fence = null, view = null } = conditions ?? {};
  if (view === 0) return bad('views count from 1');
  if (fence === 0) return bad('a fence is 1 or more');
  const error = view === null ? null : validateView(stream, view);
  if (error !== null) return error;
  if (stream?.views.isSealed) return sealed(stream.views.newest, stream.nextSeq);
  const active = stream?.fence ?? 0;
  if (fence !== null && fence < active) {
    const message = `the current fence is ${active}, not ${fence}: another writer has taken over`;
    return { code: 'FENCED', message, expected: active };
  }
  const nextSeq = stream?.nextSeq ?? 1;
  if (expectSeq === null || expectSeq === nextSeq) return null;
  const message = `the next sequence is ${nextSeq}, not ${expectSeq}`;
  return { code: 'CONFLICT', message, expected: nextSeq };
}

/** Returns why a stream cannot be changed in this way; null when it can. */
export function validateChange(stream: Stream | undefined, change: StreamChange): ErrorInfo | null {
  switch (change.kind) {
    case 'seal':
      return validateSeal(stream?.views.newest ?? 1, change.view);
    case 'openView':
      return stream === undefined ? unknown() : validateOpenView(stream, change.after);
    case 'trim':
      return stream === undefined ? unknown() : null;
    case 'setRetention':
      return validateRetention(change);
    default:
      return unreachable(change);
  }
}

function validateView(stream: Stream | undefined, view: number): ErrorInfo | null {
  const newest = stream?.views.newest ?? 1;
  if (view < newest) return sealed(view, stream?.views.endOf(view) ?? null);
  if (view === newest) return null;
  const message = `view ${view} does not exist yet: the newest is ${newest}`;
  return { code: 'CONFLICT', message };
}

function validateSeal(newest: number, view: number | null): ErrorInfo | null {
  if (view === null || view === newest) return null;
  if (view === 0) return bad('views count from 1');
  const message = `the newest view is ${newest}, not ${view}`;
  return { code: 'CONFLICT', message, expected: newest };
}

function validateOpenView({ views }: Stream, after: number): ErrorInfo | null {
  const { newest } = views;
  if (after !== newest) {
    const message = `the newest view is ${newest}, not ${after}`;
    return { code: 'CONFLICT', message, expected: newest };
  }
  if (!views.isSealed) {
    const message = `view ${newest} is open: seal it first`;
    return { code: 'CONFLICT', message, expected: newest };
  }
  if (views.count < streamViewsMax) return null;
  return {
    code: 'TOO_LARGE',
    message: `a stream has at most ${streamViewsMax} views: trim the oldest`,
  };
}

function validateRetention({ recordsMax, bytesMax, ageMillisMax }: Retention): ErrorInfo | null {
  const isNothing = recordsMax === 0 || bytesMax === 0 || ageMillisMax === 0;
  return isNothing ? bad('a retention limit is at least 1: use trim to delete records now') : null;
}

function sealed(view: number, endSeq: number | null): ErrorInfo {
  const next = 'append to a newer view, or open one';
  if (endSeq === null) return { code: 'SEALED', message: `view ${view} has ended: ${next}` };
  const message = `view ${view} is sealed, it ended at ${endSeq}: ${next}`;
  return { code: 'SEALED', message, expected: endSeq };
}

function unknown(): ErrorInfo {
  return { code: 'NOT_FOUND', message: 'the stream does not exist: append a record to create it' };
}

function bad(message: string): ErrorInfo {
  return { code: 'BAD_REQUEST', message };
}
