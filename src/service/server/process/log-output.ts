/**
 * Writes the log of a server to a stream whose reader may be slow or end. Neither may block or end
 * the server. So lines wait in memory up to a limit. Beyond it they are dropped and counted, and
 * the count is reported when lines are written again.
 */

import type { Writable } from 'node:stream';

/** Bytes that may wait for the reader: a few thousand lines. */
const waitingBytesMax = 1024 * 1024;

/** How long an ending process may try to write its last line, milliseconds. */
const lastLineMillisMax = 300;

export interface LogOutputDeps {
  readonly stream: Writable;
  /** Called when writing works again after lines were dropped.
   * @param lines how many were dropped */
  readonly dropped: (lines: number) => void;
  /** Writes text at once, bypassing the stream's buffer.
   * @returns false: the output is full, so try again later */
  readonly writeNow: (text: string) => boolean;
}

export class LogOutput {
  readonly #deps: LogOutputDeps;
  #droppedLines = 0;
  #lastLine = '';

  constructor(deps: LogOutputDeps) {
    this.#deps = deps;
    // Errors of the stream are ignored, so that a closed pipe does not end the server. Each write
    // gets its own error in its callback, and a pipe may get another reader.
    deps.stream.removeAllListeners('error').on('error', () => {});
  }

  /** Writes a line, which includes the line end. */
  write(line: string): void {
    const { stream, dropped } = this.#deps;
    this.#lastLine = line;
    if (stream.writableLength + line.length > waitingBytesMax) {
      this.#droppedLines += 1;
      return;
    }
    stream.write(line, (error) => {
      if (error) {
        this.#droppedLines += 1;
        return;
      }
      const lines = this.#droppedLines;
      this.#droppedLines = 0;
      if (lines > 0) dropped(lines);
    });
  }

  /** Called when the process ends. If lines still wait for a slow reader, writes the last line
   * ahead of them, because it may say why the process ends. */
  end(): void {
    const { stream, writeNow } = this.#deps;
    if (stream.writableLength === 0) return;
    const pause = new Int32Array(new SharedArrayBuffer(4));
    // The line gets a line end before it, because the previous write may have ended in the middle
    // of a line.
    for (let millis = 0; millis < lastLineMillisMax; millis += 10) {
      if (writeNow(`\n${this.#lastLine}`)) return;
      Atomics.wait(pause, 0, 0, 10);
    }
  }
}
