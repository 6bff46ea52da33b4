/**
 * The log of an embedded server whose program has given none: a line of text for each event, on
 * standard error. Standard output belongs to the program.
 */

import { Console } from 'node:console';
import { type Log, type LogFields, silentLog } from '../../../core/base/log.ts';
import { printable } from '../../../core/base/text/one-line.ts';

const levels = ['error', 'warn', 'info', 'debug'] as const;

/** Makes a log of the events at `level` and above. @param name the server's name, on every line */
export function stderrLog(name: string, level: string): Log {
  // A console ignores errors of its stream, so a closed pipe does not end the program.
  const output = new Console(process.stderr);
  const log = { ...silentLog };
  for (const each of levels.slice(0, levels.indexOf(level as keyof Log) + 1)) {
    log[each] = (fields: LogFields, event: string): void => {
      const details = Object.keys(fields).length > 0 ? ` ${JSON.stringify(fields)}` : '';
      output.error('%s', printable(`quorate ${name}: ${each}: ${event}${details}`));
    };
  }
  return log;
}
