/**
 * A real server that is started as `quorate etcd`, with etcd's flags.
 */

import { join } from 'node:path';
import type { ClusterStatus } from '../../../src/service/proto/client/client-messages.ts';
import { freePort } from '../../support/process/free-port.ts';
import { type Host, ServerProcess, type Servers } from '../../support/process/servers.ts';

/** Its `address` is the one for peers, where the library is served too. */
export class EtcdMember extends ServerProcess {
  /** The address for etcd's clients. */
  readonly clientAddress: string;
  readonly #servers: Servers;

  private constructor(servers: Servers, name: string, ports: [number, number], host?: Host) {
    super(name, ports[0], join(servers.directory, name), host);
    this.clientAddress = `127.0.0.1:${ports[1]}`;
    this.#servers = servers;
  }

  /** A member that is not started yet. All of `servers` are its initial cluster. */
  static async place(servers: Servers, name: string, host?: Host): Promise<EtcdMember> {
    const member = new EtcdMember(servers, name, [await freePort(), await freePort()], host);
    servers.all.push(member);
    return member;
  }

  /** Waits until it has a leader, and has applied its log. etcd's own clients wait for that in
   * their handshake, but those of the tests do not. */
  async untilServing(): Promise<void> {
    const serves = ({ self, leader, appliedIndex, lastIndex }: ClusterStatus): boolean =>
      self.name === this.name && leader !== null && appliedIndex === lastIndex;
    await this.#servers.until(`${this.name} serves`, serves, 120_000);
  }

  protected override command(): readonly string[] {
    const [peerUrl, clientUrl] = [`http://${this.address}`, `http://${this.clientAddress}`];
    const cluster = this.#servers.all.map(({ name, address }) => `${name}=http://${address}`);
    return [
      ...['etcd', '--name', this.name, '--data-dir', this.data],
      ...['--listen-client-urls', clientUrl, '--advertise-client-urls', clientUrl],
      ...['--listen-peer-urls', peerUrl, '--initial-advertise-peer-urls', peerUrl],
      ...['--initial-cluster', cluster.join()],
    ];
  }
}
