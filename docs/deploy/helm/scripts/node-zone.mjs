/**
 * Writes the zone of a node to a file, which is empty if the node has none. If Kubernetes does not
 * answer, this fails and writes nothing, because a server without its zone would move the votes.
 *
 * Usage: node node-zone.mjs NODE LABEL FILE
 */

import { renameSync, writeFileSync } from 'node:fs';
import { readObject } from './kubernetes-api.mjs';

const [node, label, file] = process.argv.slice(2);
const { metadata } = await readObject(`/api/v1/nodes/${node}`).catch((error) => {
  console.error(`cannot read the zone of ${node}; check the ClusterRole: ${error.message}`);
  process.exit(1);
});
const zone = metadata.labels?.[label] ?? '';
if (zone === '') console.error(`this server has no zone: give ${node} the label ${label}`);
writeFileSync(`${file}.new`, zone);
renameSync(`${file}.new`, file);
