/**
 * What operators read when several clusters have one name. The log, `status`, `doctor` and the
 * console use the same sentences.
 */

/** A cluster, and one of its servers. */
export interface ClusterContact {
  readonly clusterId: string;
  readonly server: string;
  /** The server's `host:port`; undefined if the server has no address that the operator could
   * use. */
  readonly address: string | undefined;
}

/** Names a cluster: `1f0c2a77d1e3 (server1 at 10.0.0.4:5555)`. */
export function describeCluster({ clusterId, server, address }: ClusterContact): string {
  const name = clusterId.slice(0, 12) || 'with another secret';
  return `${name} (${server}${address === undefined ? '' : ` at ${address}`})`;
}

/** Tells an operator what to add to the command of a server with an empty data directory, so that
 * it joins a cluster.
 * @param needsNewName whether a member of that cluster may have the name of the server */
export function joinOptions({ address = 'ADDRESS' }: ClusterContact, needsNewName = false): string {
  const [flag, variable] = needsNewName ? ['--id NEW_NAME ', 'SERVER_ID=NEW_NAME '] : ['', ''];
  return `add ${flag}--peers ${address} to the command (make: ${variable}PEERS=${address})`;
}

/** The warning that another cluster has the same name as this cluster, with the steps to keep only
 * one of them. */
export function secondClusterWarning({
  clusterId,
  server,
  addresses,
}: Omit<ClusterContact, 'address'> & { readonly addresses: readonly string[] }): string {
  const other = { clusterId, server, address: addresses[0] };
  return (
    `cluster ${describeCluster(other)} has the same name, and clusters never merge. If one is a ` +
    'single server to which nobody has written, restart it with --peers. Otherwise keep the ' +
    'cluster that has your data. If that is the other one, stop each server of this one, move ' +
    `its data directory away, and ${joinOptions(other, true)}. If it is this one, move the ` +
    'servers of the other one here in the same way'
  );
}

/** The sentence that asks an operator to choose which of several clusters a server should join. */
export function chooseCluster(clusters: readonly ClusterContact[]): string {
  const choices = clusters.map((one) => `to join ${describeCluster(one)}, ${joinOptions(one)}`);
  return `Start this server again; ${choices.join('; ')}`;
}
