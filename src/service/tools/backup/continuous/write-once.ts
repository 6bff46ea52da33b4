/**
 * Writes a file that several servers race for. A conditional write does that, but some stores
 * refuse it, some ignore its condition, and some shared directories have no hard links. There the
 * servers take turns by Burns' algorithm for mutual exclusion, with a file as the flag of each.
 *
 * Invariant: at most one caller writes the file. Without conditional writes, that holds if the
 * store lists a file within `turnMillis` after its upload.
 */

import { randomUUID } from 'node:crypto';
import { QuorateError } from '../../../../core/base/errors.ts';
import type { BackupFolder } from './backup-folder.ts';

/** The pause between two looks at the flags, milliseconds. */
const turnMillis = 1000;

/** A caller gives up after this many pauses. A turn takes two or three. */
const turnsMax = 60;

/** Tries on a file of its own whether a folder has conditional writes.
 * @returns `notDeleted`: why that file is still there; null if it was deleted
 * @throws QuorateError if the file cannot be written or read */
export async function tryWriting(
  folder: BackupFolder,
): Promise<{ readonly isConditional: boolean; readonly notDeleted: string | null }> {
  const name = `trial-${randomUUID()}.tmp`;
  let [isConditional, notDeleted]: [boolean, string | null] = [false, null];
  try {
    if ((await folder.createText(name, name)) === null) await folder.writeText(name, name);
    else isConditional = (await folder.createText(name, name)) === false;
    if ((await folder.readText(name)) !== name && (await folder.readText(name)) !== name) {
      throw new QuorateError('DISK_FAILED', `${folder.location} does not return what it stores`);
    }
  } finally {
    notDeleted = await folder.deleteText(name).then(
      () => null,
      ({ message }: Error) => message,
    );
  }
  return { isConditional, notDeleted };
}

/**
 * Writes a small text file, unless it exists.
 * @param writer the name of the caller. A caller that was killed continues under the same name
 * @returns the content of the file, whoever has written it
 * @throws QuorateError if the store fails, or another caller was killed during its turn
 */
export async function writeOnce(
  folder: BackupFolder,
  { name, text, writer }: { name: string; text: string; writer: string },
): Promise<string> {
  const { isConditional } = await tryWriting(folder);
  if (!isConditional || (await folder.createText(name, text)) === null) {
    await writeInTurn(folder, name, text, `${name}.by-${encodeURIComponent(writer)}.flag`);
  }
  for (let turn = 0; turn < turnsMax; turn++) {
    const written = await folder.readText(name);
    if (written !== null) return written;
    await folder.pause(turnMillis);
    // Two conditional writes at once may both have been refused.
    if (isConditional) await folder.createText(name, text);
  }
  throw new QuorateError('DISK_FAILED', `${folder.location}/${name} cannot be read`);
}

/** Writes the file while `flag` is the only flag. A caller lowers its flag if it sees one with an
 * earlier name, so one of them gets through. */
async function writeInTurn(folder: BackupFolder, name: string, text: string, flag: string) {
  let flags: readonly string[] = [];
  for (let turn = 0; turn < turnsMax; turn++) {
    const mustYield = flags.some((other) => other < flag);
    if (mustYield) await folder.deleteText(flag);
    else if (!flags.includes(flag)) await folder.writeText(flag, '\n');
    await folder.pause(turnMillis);
    const names = await folder.names();
    flags = names.filter((each) => each.startsWith(`${name}.by-`) && each.endsWith('.flag'));
    const isAlone = !mustYield && flags.length === 1 && flags[0] === flag;
    if (!isAlone && !names.includes(name)) continue;
    // A listing takes time. Another caller may have written the file and lowered its flag since.
    const exists = names.includes(name) || (await folder.readText(name)) !== null;
    if (!exists && (await folder.createText(name, text)) === null) {
      await folder.writeText(name, text);
    }
    // The flag no longer holds anybody up, so it may stay.
    return folder.deleteText(flag).catch(() => {});
  }
  await folder.deleteText(flag);
  const other = flags.find((each) => each !== flag);
  const message =
    other === undefined
      ? 'neither conditional writes nor listings of new files work: use quorate snapshot restore'
      : `another server has left ${other}: start that server again, or delete the file`;
  throw new QuorateError('DISK_FAILED', `${folder.location}: ${message}`);
}
