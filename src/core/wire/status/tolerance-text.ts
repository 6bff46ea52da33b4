/**
 * What a cluster survives, in words. The planner, `status` and the console all say it this way.
 */

/** Describes the failures that a cluster survives, for example "any 2 servers, or any 1 zone".
 * @param zones null: no server has a zone */
export function toleranceText(servers: number, hosts: number, zones: number | null): string {
  if (servers <= 0) return 'no further failure';
  const any = (count: number, what: string) => `any ${count} ${what}${count === 1 ? '' : 's'}`;
  const survived = [any(servers, 'server')];
  const fatal: string[] = [];
  // Usually each server has its own host, so hosts are only mentioned if fewer of them may fail
  // than servers.
  if (hosts === 0) fatal.push('host');
  else if (hosts < servers) survived.push(any(hosts, 'host'));
  if (zones === 0) fatal.push('zone');
  else if (zones !== null) survived.push(any(zones, 'zone'));
  const but = fatal.length === 0 ? '' : `, but not the loss of a ${fatal.join(' or ')}`;
  return survived.join(', or ') + but;
}
