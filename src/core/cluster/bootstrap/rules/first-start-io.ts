/**
 * What a server without a cluster knows, and what it may do next, as plain data. first-start.ts
 * turns the one into the other. All times count from the server's start, without its pauses.
 */

import type { PeerAddresses } from '../../../base/encoding/address-list.ts';
import type {
  ClusterRelation,
  StartupState,
} from '../../../transport/messages/discovery-answers.ts';
import type { Greeting, Keys } from '../../../transport/messages/greeting.ts';
import type { Handshake } from '../../../transport/messages/handshake.ts';
import type { Intent } from './intent.ts';

/** An existing cluster, and the member that answered for it. */
export interface FoundCluster {
  readonly clusterId: string;
  readonly server: string;
  readonly address: string;
  /** Absent for a named server, which is not asked. */
  readonly relation?: ClusterRelation;
}

/** One other server, or an address where one may be. It is unproven until it has a `handshake`. */
export interface Sighting {
  /** `named`: this server dials the address. `network`: mDNS has announced the server, or it has a
   * link. `knock`: the server has dialled this one, and could not connect. */
  readonly source: 'named' | 'network' | 'knock';
  /** A host name that has not resolved has a sighting too, with the name as its address. */
  address: string;
  /** The entries of PEERS that stand for this address: host names, or the address itself. */
  namedAs?: readonly string[];
  /** Whether a named address comes from another server or from mDNS, and so is no seed. */
  isLearned?: boolean;
  /** Of a named server: when its cluster was first seen. Otherwise: since when it is silent. */
  sinceMillis: number;
  /** Its last greeting, and when that came. Null: it was asked, and has sent none. */
  greeting?: Greeting | null;
  heardMillis?: number;
  isOnThisHost?: boolean;
  /** How the last dial of a named address has ended. */
  dial?: 'accepted' | 'rejected' | 'unreachable' | 'foreign' | 'ownKey' | undefined;
  /** Why that dial has failed, or why the member has not admitted this server. */
  problem?: string | undefined;
  peer?: string | undefined;
  handshake?: Handshake | undefined;
  isLinked?: boolean;
  /** Whether this server keeps a link to it, in order to query it. */
  isKept?: boolean;
  /** Whether a query is on its way, and the last answer on the present link. */
  isAsked?: boolean;
  answer?: ClusterRelation | StartupState | undefined;
  cluster?: FoundCluster | undefined;
}

/** All that a decision depends on. */
export interface View {
  readonly intent: Intent;
  readonly self: Keys &
    Pick<Handshake, 'name' | 'clusterName' | 'takesClusterName' | 'restored'> & {
      readonly peerId: string;
      /** Whether the server was given no secret, and may take one of its account. */
      readonly findsSecret: boolean;
    };
  /** The ids of the keys of all secrets that the account keeps. */
  readonly keptKeys: readonly string[];
  readonly hasPeers: boolean;
  /** The number of entries in PEERS, and whether SRV records or a command may know more. */
  readonly seedCount: number;
  readonly isSourceFailing: boolean;
  /** Whether such a source has never given an address. */
  readonly isSourceMute: boolean;
  readonly hasSigned: boolean;
  readonly sightings: readonly Sighting[];
  readonly nowMillis: number;
  /** The time since the server has last waited for its operator. Others pass such a server. */
  readonly listenedMillis: number;
}

/** The reasons to wait for a secret from the operator, or for a decision about one. */
export const secretReasons = ['secret', 'commonSecret', 'openCluster', 'severalSecrets'] as const;

/** The reasons to wait that only the operator can end. */
export const operatorReasons = [
  ...secretReasons,
  'severalClusters',
  'missedElsewhere',
  'dialled',
] as const;

/** Why a server waits. first-start-words.ts has the sentence for each reason. */
export type Reason =
  | (typeof operatorReasons)[number]
  | 'listening'
  | 'peers'
  | 'seeds'
  | 'ahead'
  | 'heardOf'
  | 'otherSecret'
  | 'restored';

/** A wait, and the server or the clusters that cause it. */
export interface Wait {
  readonly kind: 'wait';
  readonly reason: Reason;
  readonly about: Sighting | undefined;
  readonly clusters: readonly FoundCluster[];
}

/** What a server without a cluster does next. */
export type Step =
  | Wait
  | { readonly kind: 'join'; readonly cluster: FoundCluster }
  /** Create a cluster alone, beside `others` of the same name. */
  | { readonly kind: 'create'; readonly others: readonly FoundCluster[] }
  /** Create a cluster with `expect` servers in all, or with all that `named` leads to. */
  | { readonly kind: 'sign'; readonly expect: number | null; readonly named?: PeerAddresses[] }
  /** Start over with this cluster name. */
  | { readonly kind: 'rename'; readonly clusterName: string }
  /** Start over with the account's secret that has one of these keys; null: with a new secret. */
  | { readonly kind: 'useSecret'; readonly keys: readonly string[] | null };
