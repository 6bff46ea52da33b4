/**
 * A restored data directory at its first start. Its log is open, but unused, until the server knows
 * whether it starts this cluster or joins another one (cluster/bootstrap/restored-start-runner.ts).
 *
 * Invariant: the identity loses the mark `restored` before the cluster runs. So a log that may have
 * accepted a write is never set aside here, after whatever crash.
 */

import type { Log } from '../../../core/base/log.ts';
import { nodeClock } from '../../../core/base/node-clock.ts';
import type { ClusterNodeOptions } from '../../../core/cluster/wiring/cluster-node.ts';
import type { Membership } from '../../../core/raft/types.ts';
import { closeOpened, type OpenedLog } from '../../../core/replica/data-directory.ts';
import type { Step } from '../../../core/storage/disk/disk.ts';
import { promised } from '../../../core/storage/disk/disk-errors.ts';
import type { RestoredReport } from '../../../core/transport/messages/handshake.ts';
import type { Machine } from '../../state/machine.ts';
import type { ServerConfig } from '../settings/config.ts';
import { hasPeers } from '../settings/seed-sources.ts';
import type { OpenDirectory } from './data-directory.ts';
import { shortageIn, whenSpace } from './full-disk.ts';

export interface RestoredDirectoryDeps {
  readonly directory: OpenDirectory;
  readonly log: Log;
  /** Called when the server may run as the only member of the restored cluster. */
  readonly started: (membership: Membership, opened: OpenedLog<Machine>) => void;
  /** Called after the restored log was set aside: the server must start over, and join the cluster
   * at these addresses. */
  readonly setAside: (addresses: readonly string[]) => void;
  /** False: the server still lacks its secret, and starts over once it has that. */
  readonly mayStart: () => boolean;
  readonly fatal: (reason: string) => void;
}

/** Whether a server must look for other restored servers before it starts its own cluster. */
export function looksForOthers(config: ServerConfig, { identity }: OpenDirectory): boolean {
  const { restored } = identity;
  if (restored === undefined || config.leader) return false;
  return hasPeers(config) || restored.peers.length > 0 || config.mdns || restored.group.length > 1;
}

/** Holds a data directory that was restored from a backup, while its server finds out whether other
 * servers were restored too. */
export class RestoredDirectory {
  /** The options with which the replica looks for other restored servers. */
  readonly options: Required<Pick<ClusterNodeOptions, 'seeds' | 'restored'>>;
  /** The field that tells peers, in this server's handshakes, what it has restored. */
  readonly self: Pick<ClusterNodeOptions['self'], 'restored'>;
  readonly #membership: Membership;
  readonly #deps: RestoredDirectoryDeps;
  /** The restored log; null while it is closed, and after it was handed to the running member. */
  #opened: OpenedLog<Machine> | null = null;
  /** Resolves when the latest write to the directory has ended. */
  #writing: Promise<unknown> = Promise.resolve();
  readonly #closing = new AbortController();

  /** Creates a `RestoredDirectory` if the server must first look for other restored servers.
   * Returns null if the server starts at once: it was not just restored, cannot meet another
   * server, or has --leader. */
  static of(config: ServerConfig, deps: RestoredDirectoryDeps): RestoredDirectory | null {
    const { membership, restored } = deps.directory.identity;
    if (membership === null || restored === undefined) return null;
    if (!looksForOthers(config, deps.directory)) return null;
    const settings = hasPeers(config) ? config : { ...config, peers: restored.peers };
    const report = {
      clusterId: membership.clusterId,
      index: restored.index,
      group: restored.group,
    };
    return new RestoredDirectory(membership, report, settings, deps);
  }

  private constructor(
    membership: Membership,
    report: RestoredReport,
    { peers, expect }: ServerConfig,
    deps: RestoredDirectoryDeps,
  ) {
    this.#membership = membership;
    this.#deps = deps;
    this.self = { restored: report };
    this.options = {
      seeds: peers,
      restored: {
        // `srv` (as many servers as SRV records) needs no count here, because a restored server
        // waits for all of its seed addresses anyway.
        expect: expect === 'srv' ? null : expect,
        saveGroup: (group, saved) => {
          this.#write(
            this.#whenSpace((done) => deps.directory.saveGroup(group, done)),
            saved,
          );
        },
        start: () => this.#start(),
        join: (clusterId, addresses) => this.#join(clusterId, addresses),
      },
    };
  }

  /** Holds the opened log until the server starts the cluster or joins another. Opening it has
   * shown that the directory is intact and belongs to this server. */
  hold(opened: OpenedLog<Machine>): void {
    this.#opened = opened;
  }

  /** Waits for the last write, and closes the log unless it was handed to the running member. */
  async close(): Promise<void> {
    this.#closing.abort();
    await this.#writing;
    await this.#closeLog();
  }

  #start(): void {
    const { directory, log, started, mayStart } = this.#deps;
    if (!mayStart()) return;
    const unmarked = this.#whenSpace((done) => directory.saveMembership(this.#membership, done));
    this.#write(unmarked, () => {
      const opened = this.#opened as OpenedLog<Machine>;
      this.#opened = null;
      log.info(
        { clusterId: this.#membership.clusterId.slice(0, 12) },
        'started the restored cluster',
      );
      started(this.#membership, opened);
    });
  }

  #join(clusterId: string, addresses: readonly string[]): void {
    const { directory, log, setAside } = this.#deps;
    const event = 'a cluster has started from the same backup: this server joins it';
    log.info({ clusterId: clusterId.slice(0, 12) }, event);
    const moved = this.#closeLog().then(() =>
      directory.setAside({ ...this.#membership, clusterId }, { giveUp: this.#closing.signal }),
    );
    this.#write(moved, () => setAside(addresses));
  }

  /** Calls `then` after a write to the directory, unless the server is being stopped. A failed
   * write is fatal. */
  #write(write: Promise<unknown>, then: () => void): void {
    this.#writing = write
      .then(() => {
        if (!this.#closing.signal.aborted) then();
      })
      .catch((error: Error) => {
        if (this.#closing.signal.aborted && shortageIn(error) !== null) return;
        this.#deps.fatal(`the restored server fails: ${error.message}`);
      });
  }

  #whenSpace(write: Step): Promise<void> {
    const deps = { clock: nodeClock, log: this.#deps.log };
    return whenSpace(() => promised(write), deps, this.#closing.signal);
  }

  async #closeLog(): Promise<void> {
    const opened = this.#opened;
    this.#opened = null;
    if (opened !== null) await new Promise<void>((closed) => closeOpened(opened, closed));
  }
}
