/**
 * Server settings that have a fixed set of values. They are not in config.ts, so that the command
 * line can suggest them without loading that file.
 */

/** Front ends: values of `mode`. */
export const modes: readonly string[] = ['native', 'grpc', 'http', 'etcd', 'zookeeper'];

/** From least to most output. */
export const logLevels: readonly string[] = ['error', 'warn', 'info', 'debug'];

/** Text lines for people, or one JSON object a line. */
export const logFormats: readonly string[] = ['text', 'json'];

/** What the web console may do. */
export const consoleModes: readonly string[] = ['off', 'read', 'write'];
