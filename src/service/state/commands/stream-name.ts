/**
 * Valid names of streams: text that fits on one line of a terminal and in one path segment of a log
 * message. The machine checks a name when it creates the stream; protocol handlers may check the
 * name earlier.
 */

import { isOneLine } from '../../../core/base/text/one-line.ts';
import { utf8Length } from '../../../core/base/text/utf8.ts';
import { streamNameBytesMax } from '../../model/limits.ts';

/** Returns in one line why `name` is not valid, or null when it is. */
export function validateStreamName(name: string): string | null {
  if (name.length === 0) return 'a stream needs a name';
  // Every UTF-16 unit takes at least one byte, so this rejects absurd lengths quickly.
  if (name.length > streamNameBytesMax || utf8Length(name) > streamNameBytesMax) {
    return `a stream's name has at most ${streamNameBytesMax} bytes`;
  }
  if (!isOneLine(name))
    return "a stream's name has no control characters and is well-formed Unicode";
  return null;
}
