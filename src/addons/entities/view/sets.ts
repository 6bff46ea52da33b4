/**
 * Lists the sets of entities: those that have keys, and those that so far have only hosts. It reads
 * one page of keys for each set, and counts the rest.
 */

import { namingGrant } from '../../../service/client/support/fleet.ts';
import { entitiesPrefix } from '../../../service/model/entity-names.ts';
import { shardsPrefix } from '../../../service/proto/client/shard-keys.ts';
import type { EntitySetSummary } from '../entity-view-shapes.ts';
import { namesOf } from '../names.ts';
import { groupsOfKeys } from './groups.ts';
import { Hosts, type Look } from './hosts.ts';

/** All sets, sorted by name. */
export async function readSets(look: Look): Promise<EntitySetSummary[]> {
  const found = new Set<string>();
  try {
    for (const prefix of [entitiesPrefix, shardsPrefix + entitiesPrefix]) {
      const groups = groupsOfKeys(look, { base: prefix, from: prefix, prefix, separator: '//' });
      for await (const name of groups) found.add(name);
    }
  } catch (error) {
    const forbidden = 'list the sets of entities (a host may still list and show its own entities)';
    throw namingGrant(error, forbidden, 'host --all --on entities');
  }
  return Promise.all([...found].sort().map((name) => summaryOf(look, name)));
}

async function summaryOf(look: Look, name: string): Promise<EntitySetSummary> {
  const names = namesOf(name);
  const count = async (prefix: string) =>
    (await look.keys.range({ prefix }, { ...look.limits(), countOnly: true })).count;
  const [hosts, keys, alarms, sends] = await Promise.all([
    Hosts.read(look, names),
    count(names.allData),
    count(names.alarms.prefix),
    count(names.inbox.prefix),
  ]);
  // Each alarm also has a key among the data.
  const values = Math.max(0, keys - alarms);
  return { name, hosts: hosts.all, unownedShards: hosts.unownedShards, values, alarms, sends };
}
