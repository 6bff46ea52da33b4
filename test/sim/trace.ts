/**
 * Records a run as a hash and, if requested, as text. Every run computes the hash. The last events
 * are kept as lines only on request, for people.
 */

import type { Packet } from './env/connection.ts';
import type { Scheduler } from './env/scheduler.ts';

/** Mixes a number into a 32-bit hash. */
export function mix(hash: number, value: number): number {
  const mixed = Math.imul(hash ^ value, 0x85ebca6b);
  return mixed ^ (mixed >>> 13);
}

/** The trace of one run. */
export class Trace {
  readonly #scheduler: Scheduler;
  readonly #linesMax: number;
  readonly #lines: string[] = [];
  #low = 1;
  #high = 2;

  /** @param linesMax number of recent events kept as text; 0: none, which is fast. */
  constructor(scheduler: Scheduler, linesMax: number) {
    this.#scheduler = scheduler;
    this.#linesMax = linesMax;
  }

  /** Whether lines are kept. Callers create text only then. */
  get isOn(): boolean {
    return this.#linesMax > 0;
  }

  /** The hash of everything so far, 16 hexadecimal digits. */
  get hash(): string {
    return hex(this.#high) + hex(this.#low);
  }

  /** The last events, the oldest first. */
  get lines(): readonly string[] {
    return this.#lines;
  }

  /** Adds a number to the hash. */
  number(value: number): void {
    this.#low = mix(this.#low, value);
    this.#high = mix(this.#high + 1, value ^ this.#low);
  }

  /** Adds an important event to the hash and as a line. @param detail only for the line. */
  event(text: string, detail = ''): void {
    for (let i = 0; i < text.length; i++) this.#low = mix(this.#low, text.charCodeAt(i));
    this.#high = mix(this.#high, this.#low);
    if (this.#linesMax > 0) this.line(detail === '' ? text : `${text} ${detail}`);
  }

  /** Adds a line without changing the hash. */
  line(text: string): void {
    if (this.#linesMax === 0) return;
    if (this.#lines.length >= this.#linesMax) this.#lines.shift();
    const seconds = (this.#scheduler.nowMillis / 1000).toFixed(4).padStart(9);
    this.#lines.push(`${seconds}  ${text}`);
  }

  /** Adds received frames to the hash. */
  packet(from: number, to: number, packet: Extract<Packet, { kind: 'frames' }>): void {
    this.number(this.#scheduler.nowMillis * 1024);
    this.number(from * 64 + to);
    this.number(packet.bytes);
    for (const frame of packet.frames) {
      const { length } = frame;
      let content = length;
      // An iterator would take three times as long in every run.
      for (let at = 0; at < length; at++) {
        content = Math.imul(content, 31) + (frame[at] as number);
      }
      this.number(content);
    }
  }
}

function hex(value: number): string {
  return (value >>> 0).toString(16).padStart(8, '0');
}
