/**
 * The scripts of a pod in docs/deploy/kubernetes, for tests that run them without Kubernetes. The
 * number of replicas is then not known, so a pod that stops is drained.
 */

import { readFileSync } from 'node:fs';
import { basename, join } from 'node:path';
import { parseAllDocuments } from 'yaml';

const directory = 'docs/deploy/kubernetes';

/** The manifest of the servers. */
export const statefulSet = parseAllDocuments(readFileSync(join(directory, 'quorate.yaml'), 'utf8'))
  .map((part) => part.toJS())
  .find(({ kind }) => kind === 'StatefulSet');

const [container] = statefulSet.spec.template.spec.containers;

/** The file that Node runs before a pod stops. */
export const beforeStop = join(directory, basename(container.lifecycle.preStop.exec.command[1]));

/** What `sh` runs to start a pod that has its volume at this path. */
export function startScript(volume: string): string {
  return container.command[2].replaceAll('/data/', `${volume}/`);
}
