/**
 * The logging interface: events with fields. Pure code, such as the Raft core, does not log.
 * Servers implement the interface with pino, and tests collect the events. Use `info` for changes
 * that interest an operator, and `debug` for single requests. Never log heartbeats.
 */

/** Fields of an event: flat, plain values. */
export type LogFields = Readonly<Record<string, unknown>>;

/** A structured logger. Each call takes the event's fields and its message. */
export interface Log {
  /** Something is broken, and an operator must act. */
  error(fields: LogFields, event: string): void;
  /** Something is wrong, but the server continues. */
  warn(fields: LogFields, event: string): void;
  /** A change that interests an operator. */
  info(fields: LogFields, event: string): void;
  /** Details for troubleshooting. */
  debug(fields: LogFields, event: string): void;
}

/** Discards all events: for programs without a log, and commands that report errors themselves. */
export const silentLog: Log = { error() {}, warn() {}, info() {}, debug() {} };
