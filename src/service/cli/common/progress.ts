/**
 * Shows the progress of a long operation on a terminal: one line on standard error that is updated
 * in place and removed at the end. If standard error is a file or a pipe, it gets only errors.
 */

import type { SingleBar } from 'cli-progress';
import { sizeText } from '../../../core/base/text/units.ts';

/**
 * Updates a progress bar.
 * @param total 0: unknown
 * @param amount what is done, for people; by default the bytes
 */
type Update = (bytes: number, total: number, amount?: string) => void;

/**
 * Runs `work` with a progress bar. The second argument of `work` removes the bar until the next
 * update.
 * @param what the word before the amount, such as `verified`
 */
export async function withProgress<T>(
  what: string,
  work: (update: Update, remove: () => void) => Promise<T>,
): Promise<T> {
  // In the bundle, a CommonJS package that is loaded late has only its default export.
  const library = process.stderr.isTTY ? (await import('cli-progress')).default : null;
  let bar: SingleBar | null = null;
  const update: Update = (bytes, total, amount) => {
    if (library === null) return;
    const payload = { amount: amount ?? sizeText(bytes) };
    bar?.setTotal(total);
    if (bar !== null) return bar.update(bytes, payload);
    const share = total > 0 ? '{bar} {percentage}% | ' : '';
    const format = `${share}${what} {amount} | {duration_formatted}`;
    const options = { format, hideCursor: true, clearOnComplete: true };
    bar = new library.SingleBar(options, library.Presets.shades_classic);
    bar.start(total, bytes, payload);
  };
  const remove = (): void => {
    bar?.stop();
    bar = null;
  };
  return work(update, remove).finally(remove);
}
