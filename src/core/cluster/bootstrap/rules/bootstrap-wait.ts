/**
 * Describes in one line what a bootstrap waits for, so that a person knows what to do: start
 * another server, correct an option, or give up a record that can no longer be completed.
 *
 * Invariant: each line continues the words "it waits for".
 */

import type { BootstrapMember } from '../../../wire/bootstrap-record.ts';
import { namesTwice } from './bootstrap-candidates.ts';
import type { HeldRecord, SeenServer, Sighting } from './bootstrap-io.ts';

/** What a server knows about its bootstrap and its peers, from which the reason to wait follows. */
export interface Waiting {
  readonly self: BootstrapMember;
  readonly version: string;
  readonly expect: number | null;
  readonly seen: ReadonlyMap<string, SeenServer>;
  readonly sightings: ReadonlyMap<string, Sighting>;
  /** Peers that have been linked for so long that they would have reported an EXPECT setting if
   * they had any. */
  readonly silent: ReadonlySet<string>;
  readonly held: HeldRecord | null;
  /** A server that was seen in another cluster than the record's; null: none was seen. */
  readonly foreign: SeenServer | null;
}

/** Describes in one line what the bootstrap waits for. */
export function bootstrapWait(waiting: Waiting): string {
  if (waiting.held !== null) return missingSigners(waiting, waiting.held);
  const { foreign } = waiting;
  if (foreign !== null) {
    return (
      `the cluster of ${foreign.name}: a server that has seen a cluster does not create ` +
      'another one'
    );
  }
  return missingBootstrapMembers(waiting);
}

function missingSigners(
  { seen, foreign }: Waiting,
  { record, signatures, reasons }: HeldRecord,
): string {
  const signed = new Set(signatures.map(({ peerId }) => peerId));
  const { bootstrapMembers } = record;
  const unsigned = bootstrapMembers.filter(({ peerId }) => !signed.has(peerId));
  const missing = unsigned.map(({ peerId, name }) => {
    if (seen.has(peerId)) return `${name} (${reasons.get(peerId) ?? 'asked'})`;
    const hasNamesake = seen.values().some((one) => one.name === name && one.peerId !== peerId);
    return `${name} (not reached${hasNamesake ? '; another server has its name' : ''})`;
  });
  const names = bootstrapMembers.map(({ name }) => name).join(', ');
  if (missing.length === 0) return `the cluster of ${names} to be written to disk`;
  const other = foreign === null ? '' : `; ${foreign.name} is in another cluster of this name`;
  const head = `signatures for the cluster of ${names}; missing: ${missing.join(', ')}${other}`;
  if (unsigned.every(({ peerId }) => seen.has(peerId))) return head;
  return (
    `${head}. If a server that is not reached is lost forever, stop the others, move ` +
    'their data directories away (they contain no data yet) and start them again'
  );
}

function missingBootstrapMembers(waiting: Waiting): string {
  const { self, expect, version, seen, sightings, silent } = waiting;
  if (expect === null) return 'a cluster to join';
  const errors: string[] = [];
  const bootstrapMembers: BootstrapMember[] = [self];
  let isSigning = false;
  for (const { peerId, name, incarnation, version: theirs, clusterId } of seen.values()) {
    const sighting = sightings.get(peerId);
    if (clusterId !== null) continue;
    isSigning ||= sighting?.isSigned === true;
    if (sighting === undefined) {
      if (silent.has(peerId))
        errors.push(`${name} waits for its peers, is slow, or was started without EXPECT`);
    } else if (sighting.named !== undefined) {
      errors.push(`${name} was started without EXPECT`);
    } else if (sighting.expect !== expect) {
      errors.push(`${name} was started with EXPECT=${sighting.expect}, this server with ${expect}`);
    } else if (theirs !== version) {
      errors.push(`${name} is of version ${theirs}, this server of ${version}`);
    } else {
      if (sighting.sawCluster)
        errors.push(`${name} has seen a cluster, and does not create another one`);
      bootstrapMembers.push({ peerId, name, incarnation });
    }
  }
  const twice = [...namesTwice(bootstrapMembers)].sort();
  const rename = 'give them different names (SERVER_ID)';
  if (twice.includes(self.name)) {
    const other = 'a copy of this machine, or another server,';
    return `a name of its own: ${other} is also named ${self.name}; ${rename}`;
  }
  for (const name of twice) errors.push(`two servers are named ${name}: ${rename}`);
  const counted = bootstrapMembers.filter(({ name }) => !twice.includes(name));
  const names = counted.map(({ name }) => name).sort();
  const found = `${names.length} of ${expect} bootstrap members found: ${names.join(', ')}`;
  return [`${nextStep(expect - names.length, isSigning)} (${found})`, ...errors].join('; ');
}

function nextStep(lacking: number, isSigning: boolean): string {
  if (isSigning) return 'the cluster that other servers are already creating';
  if (lacking <= 0) return 'all servers to find each other';
  return lacking === 1 ? 'one more server' : `${lacking} more servers`;
}
