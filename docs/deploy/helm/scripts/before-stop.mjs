/**
 * Kubernetes runs this before it stops a server. If the StatefulSet was scaled down, the server
 * leaves the cluster, unless fewer than three servers are wanted: then not all can leave, and the
 * wrong ones might. A server that stays a member hands its vote over by itself. If this program
 * fails, Kubernetes reports that and stops the server anyway.
 */

import { execFileSync } from 'node:child_process';
import { rmSync, writeFileSync } from 'node:fs';
import { accountFile, readObject } from './kubernetes-api.mjs';

const replicasMin = 3;

const { QUORATE_ID: id, QUORATE_DATA: data } = process.env;

/** Tells the next start that this data belongs to nobody any more. */
const leftMark = `${data}/../left`;

const [, set, ordinal] = /^(.*)-(\d+)$/.exec(id);
const replicas = await readScale().then(
  ({ spec }) => spec.replicas ?? 0,
  (error) => console.error(`the number of replicas is not known: ${error.message}`),
);
if (replicas >= replicasMin && Number(ordinal) >= replicas) leave();

async function readScale() {
  const namespace = accountFile('namespace');
  return readObject(`/apis/apps/v1/namespaces/${namespace}/statefulsets/${set}/scale`);
}

/** The server ends when it has left, and this program with it. */
function leave() {
  writeFileSync(leftMark, '');
  try {
    execFileSync('quorate', ['members', 'leave', id], { stdio: 'inherit' });
  } catch (error) {
    rmSync(leftMark);
    throw error;
  }
}
