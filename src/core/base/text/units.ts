/**
 * Durations and sizes as people write them: `1m30s`, `2GiB`. Settings, the policy and commands all
 * use these parsers. Each caller knows its own range, and the unit of a bare number.
 */

/** Milliseconds of each unit, the largest first. */
const durationUnits: ReadonlyMap<string, number> = new Map([
  ['d', 86_400_000],
  ['h', 3_600_000],
  ['m', 60_000],
  ['s', 1000],
  ['ms', 1],
]);

/** One mebibyte, bytes. */
export const mebibyte = 2 ** 20;

/** The first letters of the units of size, each 1000 or 1024 times the one before. */
const sizePrefixes = 'kmgt';

/** Tools such as Helm write large numbers with an exponent. */
const bareNumber = /^\d+(?:\.\d+)?(?:e\+?\d+)?$/;

/**
 * Reads a duration such as `500ms`, `1.5s`, `10m`, `1h30m` or `7d`.
 * @param bareMillis the unit of a bare number, in milliseconds; by default such a number is invalid
 * @returns whole milliseconds, rounded; null: the text is no duration
 */
export function parseDuration(text: string, bareMillis?: number): number | null {
  if (bareNumber.test(text)) return bareMillis ? rounded(Number(text) * bareMillis) : null;
  if (!/^(?:\d+(?:\.\d+)?(?:ms|[smhd]))+$/.test(text)) return null;
  let millis = 0;
  for (const [, count, unit = ''] of text.matchAll(/([\d.]+)([a-z]+)/g)) {
    millis += Number(count) * (durationUnits.get(unit) ?? 0);
  }
  return rounded(millis);
}

/** A duration in its largest whole unit: `10s`, `7d`, `1500ms`. */
export function formatDuration(millis: number): string {
  for (const [unit, size] of durationUnits) {
    if (millis >= size && millis % size === 0) return `${millis / size}${unit}`;
  }
  return `${Math.round(millis)}ms`;
}

/**
 * Reads a size such as `512B`, `2GiB` or `2Gi` (powers of 1024), or `2GB` (powers of 1000). `2G` is
 * invalid: Docker reads it as a power of 1024, and Kubernetes as a power of 1000.
 * @param unitBytes the unit of the result, and of a bare number
 * @returns a whole number of these units, rounded; null: the text is no size
 */
export function parseSize(text: string, unitBytes = 1): number | null {
  if (bareNumber.test(text)) return rounded(Number(text));
  const match = /^(\d+(?:\.\d+)?) ?(?:b|([kmgt])(b|ib?))$/.exec(text.toLowerCase());
  if (match === null) return null;
  const [, count, prefix, ending] = match;
  const power = prefix === undefined ? 0 : sizePrefixes.indexOf(prefix) + 1;
  return rounded((Number(count) * (ending === 'b' ? 1000 : 1024) ** power) / unitBytes);
}

/** A size in its largest whole unit: `4MiB`, `10GB`, `100B`. */
export function formatSize(bytes: number): string {
  for (let power = sizePrefixes.length; power > 0 && bytes > 0; power--) {
    const prefix = sizePrefixes.charAt(power - 1).toUpperCase();
    if (bytes % 1024 ** power === 0) return `${bytes / 1024 ** power}${prefix}iB`;
    if (bytes % 1000 ** power === 0) return `${bytes / 1000 ** power}${prefix}B`;
  }
  return bytes === 0 ? '0' : `${bytes}B`;
}

/** Rounds to a whole number. Returns null if the amount is too large, or would be rounded down to
 * 0: a setting of 0 often means "never" or "no limit". */
function rounded(amount: number): number | null {
  const whole = Math.round(amount);
  return Number.isSafeInteger(whole) && (whole > 0 || amount === 0) ? whole : null;
}

/** Formats a duration for people, in its largest unit: `12 s`, `3 min`. */
export function durationText(millis: number): string {
  const seconds = Math.floor(millis / 1000);
  if (seconds < 1) return `${Math.round(millis)} ms`;
  if (seconds < 120) return `${seconds} s`;
  const minutes = Math.floor(seconds / 60);
  if (minutes < 120) return `${minutes} min`;
  const hours = Math.floor(minutes / 60);
  return hours < 48 ? `${hours} h` : `${Math.floor(hours / 24)} days`;
}

/** Formats a size for people, in its largest unit: `512 bytes`, `1.5 GiB`. */
export function sizeText(bytes: number): string {
  const power = [...sizePrefixes].findLastIndex((_, at) => bytes >= 1024 ** (at + 1)) + 1;
  if (power === 0) return `${Math.round(bytes)} byte${Math.round(bytes) === 1 ? '' : 's'}`;
  return `${(bytes / 1024 ** power).toFixed(1)} ${sizePrefixes.charAt(power - 1).toUpperCase()}iB`;
}
