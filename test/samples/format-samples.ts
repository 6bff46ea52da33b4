/**
 * The samples of each format of stored data, and of each version of the state machine
 * (format-writer.ts). They never change.
 */

import { execFileSync } from 'node:child_process';
import * as fs from 'node:fs';
import { basename, join } from 'node:path';
import { crc32 } from 'node:zlib';

const folder = 'test/samples/formats';

/** The names of all samples: the format, and after a dash the version of the state machine, unless
 * that version is 1. */
export function formatSampleNames(): readonly string[] {
  return fs.readdirSync(folder).map((file) => basename(file, '.tar.gz'));
}

/** The path of a sample's archive. */
export function formatSample(name: string): string {
  return join(folder, `${name}.tar.gz`);
}

/** Unpacks the files of one situation of a sample into a directory. */
export function unpack(name: string, situation: string, directory: string): void {
  const flags = ['--no-same-owner', '--strip-components=1'];
  execFileSync('tar', ['-xzf', formatSample(name), '-C', directory, ...flags, situation]);
}

/** The checksum of each file below a directory, by its path there. */
export function filesIn(directory: string): Readonly<Record<string, number>> {
  const names = fs.readdirSync(directory, { recursive: true, encoding: 'utf8' }).sort();
  const files = names.filter((name) => fs.statSync(join(directory, name)).isFile());
  return Object.fromEntries(
    files.map((name) => [name, crc32(fs.readFileSync(join(directory, name)))]),
  );
}
