/**
 * The service of one server, on top of its node of the core. It adds its parts to each replica,
 * and carries the messages of programs. The protocol front ends use its `api`.
 */

import type { Outcome } from '../../core/base/outcome.ts';
import {
  ClusterNode,
  type ClusterNodeDeps,
  type ClusterNodeOptions,
} from '../../core/cluster/wiring/cluster-node.ts';
import type { NodeService } from '../../core/cluster/wiring/node-service.ts';
import type { OpenedLog } from '../../core/replica/data-directory.ts';
import type { Replica } from '../../core/replica/replica.ts';
import type { CombinerPorts } from '../../core/replica/replica-service.ts';
import type { PeerId } from '../../core/transport/transport.ts';
import type { Reply } from '../state/commands/commands.ts';
import type { Machine } from '../state/machine.ts';
import type { ReplicaApi } from './api.ts';
import { Combiner } from './combiner.ts';
import { Hub } from './messages/hub.ts';
import { ServerList } from './messages/server-list.ts';
import { replicaApi } from './replica-api.ts';
import {
  ServedReplica,
  type ServedReplicaDeps,
  type ServedReplicaOptions,
} from './served-replica.ts';
import { ChangeNotifier } from './watches/change-notifier.ts';

/** Settings of a node and its service. */
export interface ServiceOptions extends ClusterNodeOptions {
  readonly replica: ServedReplicaOptions;
  /** The limit for messages of programs that wait to be sent, and again for those that wait to be
   * handled, bytes. @default 16 MiB */
  readonly messageBytesMax?: number;
}

export interface ServiceDeps extends Omit<ClusterNodeDeps<Machine>, 'service'>, ServedReplicaDeps {}

export class Service implements NodeService<Machine> {
  readonly node: ClusterNode<Machine>;
  readonly api: ReplicaApi;
  readonly roster: ServerList;
  readonly programs: Hub;
  readonly #options: ServiceOptions;
  readonly #deps: ServiceDeps;
  readonly #changes: ChangeNotifier;
  /** Null until the server is in a cluster. */
  #served: ServedReplica | null = null;

  constructor(options: ServiceOptions, deps: ServiceDeps) {
    this.#options = options;
    this.#deps = deps;
    const node = new ClusterNode<Machine>(options, { ...deps, service: this });
    this.node = node;
    const { clock, transport, meters } = deps;
    const { peers, gossip, leaders, control, operator } = node;
    const roster = new ServerList(node.roster);
    this.roster = roster;
    const { messageBytesMax = 16 * 1024 * 1024 } = options;
    const parts = { clock, transport, meters, peers, gossip, roster };
    this.programs = new Hub(messageBytesMax, { ...parts, rng: deps.gossip.rng });
    const serving = (): Outcome<ServedReplica> => this.#serving();
    this.#changes = new ChangeNotifier({ clock, serving });
    this.api = replicaApi({
      ...parts,
      node,
      leaders,
      control,
      operator,
      serving,
      served: () => this.#served,
      startsAsMember: options.intent.kind === 'member',
      programs: this.programs,
      changes: this.#changes,
    });
  }

  /** The running replica, or the error for clients if this server is in no cluster or has
   * stopped. */
  #serving(): Outcome<ServedReplica> {
    const served = this.#served;
    if (served === null) return { ok: false, error: this.node.notMember() };
    const { stopped } = served.replica;
    return stopped === null ? { ok: true, value: served } : { ok: false, error: stopped };
  }

  // ---- for the node ----

  readonly serve = (replica: Replica<Machine>, opened: OpenedLog<Machine>): ServedReplica => {
    const deps = { ...this.#deps, clock: this.node.gossip.clock };
    this.#served = new ServedReplica(this.#options.replica, replica, opened, deps);
    return this.#served;
  };

  readonly combine = (ports: CombinerPorts<Reply>): Combiner => new Combiner(ports);

  get hasListeners(): boolean {
    return this.#changes.hasListeners;
  }

  begun(): void {
    this.#changes.renewed((this.#served as ServedReplica).machine);
  }

  applied(): void {
    this.#changes.applied();
  }

  frames(peer: PeerId, frames: readonly Uint8Array[]): void {
    this.programs.messenger.frames(peer, frames);
  }

  isUsed(server: PeerId): boolean {
    return this.programs.isUsed(server);
  }

  drain(done: () => void, forMillis?: number): void {
    this.programs.drain(done, forMillis);
  }

  stop(): void {
    this.programs.stop();
  }
}
