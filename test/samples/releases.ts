/**
 * The samples of each release: what it has written to disks, and sent to other servers. They never
 * change, and every later build must read them. docs/dev/releases.md says how to add those of a new
 * release.
 */

import * as fs from 'node:fs';
import { join } from 'node:path';

const directory = 'test/samples';

/** Whether the tests first write the samples of this version. */
export const isAddingSamples = process.env['NEW_SAMPLES'] === '1';

/** The path for a sample of this version. @throws Error if it exists */
export function newSample(name: string): string {
  const { version } = JSON.parse(fs.readFileSync('package.json', 'utf8'));
  const path = join(directory, version, name);
  if (fs.existsSync(path)) throw new Error(`${path} exists, and samples never change`);
  fs.mkdirSync(join(directory, version), { recursive: true });
  return path;
}

/** The paths of this sample in all releases. @throws Error if none has it */
export function samplesNamed(name: string): readonly string[] {
  const paths = fs.readdirSync(directory).map((release) => join(directory, release, name));
  const found = paths.filter((path) => fs.existsSync(path));
  if (found.length === 0) throw new Error(`no release has the sample ${name}: use NEW_SAMPLES=1`);
  return found;
}
