/**
 * The servers that a client uses by default: those in QUORATE_TARGETS, or those that `quorate dev`
 * starts on this machine.
 */

/**
 * The addresses of the servers of `quorate dev`. A server without options uses the first address.
 */
export const localTargets: readonly string[] = [5555, 5556, 5557].map(
  (port) => `127.0.0.1:${port}`,
);

/** The default servers as HOST:PORT. Empty if QUORATE_TARGETS is set but contains none. */
export function defaultTargets(): readonly string[] {
  const named = process.env['QUORATE_TARGETS'] ?? '';
  return named === '' ? localTargets : splitTargets(named);
}

/** Splits HOST:PORT[,HOST:PORT…] into its parts. */
export function splitTargets(text: string): string[] {
  return text
    .split(',')
    .map((target) => target.trim())
    .filter((target) => target !== '');
}
