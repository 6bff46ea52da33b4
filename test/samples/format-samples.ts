/**
 * The samples of each format of stored data (format-writer.ts). They never change.
 */

import { execFileSync } from 'node:child_process';
import * as fs from 'node:fs';
import { join } from 'node:path';
import { crc32 } from 'node:zlib';

/** The path of a format's archive. */
export function formatSample(format: number): string {
  return `test/samples/formats/${format}.tar.gz`;
}

/** Unpacks the files of one situation into a directory. */
export function unpack(format: number, folder: string, directory: string): void {
  const flags = ['--no-same-owner', '--strip-components=1'];
  execFileSync('tar', ['-xzf', formatSample(format), '-C', directory, ...flags, folder]);
}

/** The checksum of each file below a directory, by its path there. */
export function filesIn(directory: string): Readonly<Record<string, number>> {
  const names = fs.readdirSync(directory, { recursive: true, encoding: 'utf8' }).sort();
  const files = names.filter((name) => fs.statSync(join(directory, name)).isFile());
  return Object.fromEntries(
    files.map((name) => [name, crc32(fs.readFileSync(join(directory, name)))]),
  );
}
