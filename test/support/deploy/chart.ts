/**
 * Runs Helm on the chart in docs/deploy/helm, and reads the objects that it renders.
 */

import { spawnSync } from 'node:child_process';
import { existsSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { parseAllDocuments } from 'yaml';
import { findPrograms, tool } from '../../requirements.ts';

export const chartDirectory = 'docs/deploy/helm';

/** An object of Kubernetes. Tests check its shape, so it has no type. */
// biome-ignore lint/suspicious/noExplicitAny: see above.
export type Manifest = any;

/** Where bin/install-tools.sh puts it, or else on the PATH. */
export const helmPath = [
  `${process.env['TOOLS'] ?? join(tmpdir(), 'quorate-tools')}-helm/bin/helm`,
  ...findPrograms('helm'),
].find((file) => existsSync(file));

export const helm = tool('helm', 'helm', () => helmPath !== undefined);

/** Runs Helm with these values and an image. @returns its output @throws Error with its message */
export function runHelm(words: readonly string[], values: object = {}): string {
  const input = JSON.stringify({ image: { repository: 'quorate' }, ...values });
  const run = spawnSync(helmPath as string, [...words, '--values=-'], { input, encoding: 'utf8' });
  if (run.status !== 0) throw run.error ?? new Error(run.stderr + run.stdout);
  return run.stdout;
}

/** The objects of a release in the namespace `shop`. */
export function render(values: object = {}, release = 'quorate'): readonly Manifest[] {
  const text = runHelm(['template', release, chartDirectory, '--namespace=shop'], values);
  // Kubernetes reads version 1.1, in which 0440 is octal.
  return parseAllDocuments(text, { version: '1.1' }).map((part) => {
    if (part.errors.length > 0) throw part.errors[0];
    return part.toJS();
  });
}

/** The first object of this kind, and of this name if one is given. */
export function find(objects: readonly Manifest[], kind: string, name?: string): Manifest {
  const found = objects.find((one) => {
    return one.kind === kind && (name === undefined || one.metadata.name === name);
  });
  if (found === undefined) throw new Error(`the chart has no ${kind} ${name ?? ''}`);
  return found;
}
