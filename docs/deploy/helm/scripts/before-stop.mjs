/**
 * Kubernetes runs this before it stops a server. If the StatefulSet was scaled down, the server
 * leaves the cluster, unless fewer than three servers are wanted: then not all can leave, and the
 * wrong ones might. A server that stays a member is drained, unless all stop. If this program fails,
 * Kubernetes reports that and stops the server anyway.
 */

import { execFileSync } from 'node:child_process';
import { existsSync, rmSync, writeFileSync } from 'node:fs';
import { accountFile, readObject } from './kubernetes-api.mjs';

const replicasMin = 3;

const { QUORATE_ID: id, QUORATE_DATA: data } = process.env;

/** Files that tell the next start that this data belongs to nobody any more, and that it must undo
 * a drain. */
const marks = { left: `${data}/../left`, drained: `${data}/../drained` };

const [, set, ordinal] = /^(.*)-(\d+)$/.exec(id);
const replicas = await readScale().then(
  ({ spec }) => spec.replicas ?? 0,
  (error) => console.error(`the number of replicas is not known: ${error.message}`),
);
if (replicas >= replicasMin && Number(ordinal) >= replicas) leave();
else if (replicas !== 0) drain();

async function readScale() {
  const namespace = accountFile('namespace');
  return readObject(`/apis/apps/v1/namespaces/${namespace}/statefulsets/${set}/scale`);
}

/** The server ends when it has left, and this program with it. */
function leave() {
  writeFileSync(marks.left, '');
  try {
    execFileSync('quorate', ['members', 'leave', id], { stdio: 'inherit' });
  } catch (error) {
    rmSync(marks.left);
    throw error;
  }
}

/** With the other time limits it takes at most 40 s of the grace period. */
function drain() {
  // The start of this server is still undoing the last drain, and would remove the mark.
  if (existsSync(marks.drained)) return;
  const { members, self } = JSON.parse(execFileSync('quorate', ['status', '--json']));
  // A drain by an operator must outlast the restart.
  if (members.find(({ memberId }) => memberId === self.memberId)?.drained !== false) return;
  // The mark stays after an error, because a drain that timed out may have begun.
  writeFileSync(marks.drained, '');
  execFileSync('quorate', ['members', 'drain', id, '--timeout', '30'], { stdio: 'inherit' });
}
