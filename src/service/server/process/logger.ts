/**
 * The log of a server process. It uses pino: one JSON object a line, or text when standard error is
 * a terminal. Everything goes to standard error; standard output is for the results of commands.
 * Warnings of Node and of libraries are logged in the same format.
 */

import { writeSync } from 'node:fs';
import { createRequire } from 'node:module';
import pino from 'pino';
import type { Log } from '../../../core/base/log.ts';
import { printableLines } from '../../../core/base/text/one-line.ts';
import { handleStoreError } from '../../../core/replica/checkpoints/guarded-store.ts';
import { LogOutput } from './log-output.ts';

/** Level and format of a log. */
export interface LoggerOptions {
  readonly level: string;
  /** The server's name, on every line. */
  readonly name: string;
  /** `text` for people, or `json`; null: text on a terminal, and JSON otherwise. */
  readonly format: string | null;
}

/** The log of a process. */
export interface ProcessLog extends Log {
  /** The log level, with the values of the setting `log-level`. It may be changed at any time. */
  level: string;
  /** Logs the last line: why the process cannot start or continue, and what to do. */
  fatal(event: string): void;
  /** Call this just before the process exits, so that the last line gets out even if the reader is
   * slow. */
  end(): void;
}

/** Makes the log of this process. */
export function createLogger(options: LoggerOptions): ProcessLog {
  const { level, name } = options;
  const output = new LogOutput({
    stream: standardError(),
    dropped: (lines) => logger.warn({ lines }, 'log lines dropped: their reader was too slow'),
    writeNow,
  });
  const isTerminal = process.stderr.isTTY === true;
  const format = options.format ?? (isTerminal ? 'text' : 'json');
  const form = format === 'text' ? formForPeople(isTerminal) : printableLines;
  const destination = { write: (line: string) => output.write(form(line)) };
  const timestamp = pino.stdTimeFunctions.isoTime;
  const logger = pino({ level, base: { name }, timestamp }, destination);
  return Object.assign(logger, { end: () => output.end() });
}

/** Logs warnings of Node and of libraries, and uncaught errors. @param fatal ends the process */
export function logProcessEvents(log: Log, fatal: (reason: string) => void): void {
  // Node's own listener is removed, because it would print each warning again, in another format.
  process.removeAllListeners('warning');
  process.on('warning', ({ name, message }) => log.warn({ type: name }, message));
  process.on('uncaughtException', (error: unknown) => {
    if (handleStoreError(error, log)) return;
    fatal(error instanceof Error ? (error.stack ?? error.message) : String(error));
  });
}

/** Standard error, set so that writes never block. Node itself does that for pipes and sockets. */
function standardError(): NodeJS.WriteStream {
  const stream = process.stderr;
  // A terminal is made non-blocking. Otherwise, after Ctrl-S, a log message would stop the server
  // until Ctrl-Q.
  const { _handle: handle } = stream as unknown as {
    readonly _handle?: { setBlocking?(isBlocking: boolean): void };
  };
  if (stream.isTTY) handle?.setBlocking?.(false);
  return stream;
}

/** Writes to standard error at once, bypassing the stream's buffer.
 * @returns false: the pipe is full, so try again later */
function writeNow(text: string): boolean {
  // Nothing is written to a terminal. Node's stream uses another descriptor for it, so this
  // descriptor is still blocking, and the write might never return.
  if (process.stderr.isTTY) return true;
  try {
    writeSync(process.stderr.fd, text);
    return true;
  } catch (error) {
    return (error as NodeJS.ErrnoException).code !== 'EAGAIN';
  }
}

/** Returns a function that turns a JSON log line into text for people. pino-pretty has 30 files, so
 * it is loaded only when needed. */
function formForPeople(isTerminal: boolean): (line: string) => string {
  const pretty = createRequire(import.meta.url)('pino-pretty') as typeof import('pino-pretty');
  const format = pretty.prettyFactory({
    colorize: isTerminal && !process.env['NO_COLOR'],
    ignore: 'name',
    // Times stay in ISO 8601, the same format as in JSON logs.
    translateTime: false,
    messageFormat: '{name}: {msg}',
    singleLine: true,
  });
  // Texts are escaped before they get their colours. Line breaks, as in the stack of a fatal error,
  // are indented, so that no text can pass for a line of the log.
  const escaped = (_name: string, value: unknown): unknown =>
    typeof value === 'string' ? printableLines(value).replaceAll('\n', '\n  ') : value;
  return (line) => format(JSON.parse(line, escaped));
}
