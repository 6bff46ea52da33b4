/**
 * Writes the files of backups and exports. Only the file's owner may read them, because values may
 * be secret.
 */

import { randomBytes } from 'node:crypto';
import * as path from 'node:path';
import { NodeDisk } from '../../../core/storage/disk/node-disk.ts';
import { type Output, writeOutput } from '../../../core/storage/offline/output-file.ts';
import { temporarySuffix } from '../../../core/storage/segments/segment-files.ts';
import { temporaryPath } from '../temporary-path.ts';

/** Writes a local file with `writeOutput`, first under a temporary name. Ctrl-C leaves no
 * incomplete file. */
export async function saveFile<Result>(file: string, output: Output<Result>): Promise<Result> {
  const { dir: directory, base: name } = path.parse(path.resolve(file));
  // The temporary name is random. With a fixed name, a command could rename the incomplete file of
  // another command that runs at the same time.
  const temporary = { directory, name: `${name}.${randomBytes(4).toString('hex')}` };
  using _incomplete = temporaryPath(path.join(directory, temporary.name + temporarySuffix));
  return await writeOutput(new NodeDisk(), { directory, name }, output, temporary);
}
