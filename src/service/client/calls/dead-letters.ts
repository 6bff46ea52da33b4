/**
 * Dead letters: the records that a consumer group has given up. A consumer copies such a record
 * unchanged to the dead-letter stream. The same transaction appends the failure, as JSON, to a
 * second stream, so the two records have the same log index. Source: docs/adr/0022.
 */

import { invalidInput } from '../../../core/base/errors.ts';
import { oneLine } from '../../../core/base/text/one-line.ts';
import { utf8Bytes, utf8Length } from '../../../core/base/text/utf8.ts';
import type { GroupName } from '../../model/data.ts';
import { streamNameBytesMax } from '../../model/limits.ts';
import { defaultDeadLetterStream, failuresSuffix } from '../../proto/client/dead-letter-names.ts';
import type { Job, JobFailure } from '../types/group-shapes.ts';
import type { Op } from './key-ops.ts';

/** The error text of a dead letter is cut at this length, bytes. */
const errorBytesMax = 1024;

/** A consumer group and its dead-letter stream. */
type Queue = GroupName & { readonly deadLetterStream: string };

/**
 * The name of a group's dead-letter stream: the option `deadLetterStream`, or its default.
 * @throws QuorateError BAD_REQUEST
 */
export function deadLetterStreamOf(
  options: GroupName & { readonly deadLetterStream: string | undefined },
): string {
  const {
    stream,
    group,
    deadLetterStream: name = defaultDeadLetterStream(stream, group),
  } = options;
  const bytesMax = streamNameBytesMax - failuresSuffix.length;
  const isQueue = name === stream || name + failuresSuffix === stream;
  // A name with the suffix could be another queue's stream of failures, which a retry trims.
  if (!isQueue && !name.endsWith(failuresSuffix) && utf8Length(name) <= bytesMax) return name;
  const rules = `of at most ${bytesMax} bytes, without ${failuresSuffix} at its end`;
  throw invalidInput(`deadLetterStream must be another name, ${rules}`);
}

/** The appends that make a job a dead letter. */
export function deadLetterOps(
  { stream, group, deadLetterStream }: Queue,
  { seq, key, data }: Job,
  { deliveries, error }: Pick<JobFailure, 'deliveries' | 'error'>,
): readonly Op[] {
  const failure = { stream, group, seq, deliveries, error: oneLine(error, errorBytesMax) };
  const appends = [
    { stream: deadLetterStream, records: [data], key },
    { stream: deadLetterStream + failuresSuffix, records: [utf8Bytes(JSON.stringify(failure))] },
  ];
  return appends.map((value) => ({ op: { $case: 'append', value } }));
}
