/**
 * A server's periodic tasks for etcd's API. Every server stores its URLs in its listing (its entry
 * in etcd's member list). The leader also compacts the history of keys as
 * `auto-compaction-retention` says, and sets the size limit of that history.
 *
 * Invariant: an automatic compaction leaves at least the history that the settings ask for.
 */

import type { Clock, Timer } from '../../../core/base/clock.ts';
import { Queue } from '../../../core/base/collections/queue.ts';
import { portOf } from '../../../core/base/encoding/addresses.ts';
import { keyHistorySetting } from '../../../core/base/limits.ts';
import { parseDuration } from '../../../core/base/text/units.ts';
import type { ReplicaApi, StateView } from '../../../service/serving/api.ts';
import { type Listings, listingLimits } from '../../../service/state/commands/cluster-commands.ts';
import { encodeCommand } from '../../../service/state/commands/command-codec.ts';
import type { Command } from '../../../service/state/commands/commands.ts';
import type { EtcdOptions } from './etcd-context.ts';
import { listedMembers } from './listed-members.ts';

/** The time between two checks for pending tasks, milliseconds: until this server's URLs are stored
 * in etcd's member list (`unlisted`), and afterwards (`listed`). */
const pollMillis = { unlisted: 250, listed: 1000 };

/** The time between automatic compactions in the mode `revision`, and the longest time between them
 * in the mode `periodic`, milliseconds. Both values are etcd's. */
const byRevisionMillis = 5 * 60_000;
const periodicMillisMax = 6 * 60_000;

/** As in etcd, a retention without a unit is in hours. */
const hourMillis = 3_600_000;

type Replica = Pick<ReplicaApi, 'state' | 'status' | 'execute'>;

/** The server's settings that the periodic tasks need. Most fields are the settings of the same
 * names; the others are derived from settings. */
export interface UpkeepSettings extends Pick<EtcdOptions, 'hash'> {
  readonly advertiseClientUrls: readonly string[];
  readonly advertisePeerUrls: readonly string[];
  readonly etcdListen: readonly string[];
  readonly usesTls: boolean;
  readonly autoCompactionMode: string;
  readonly autoCompactionRetention: string;
  readonly historyMib: number | null;
}

/** Publishes this server's URLs in etcd's member list. On the leader, also compacts the history of
 * keys. */
export class EtcdUpkeep {
  readonly #settings: UpkeepSettings;
  readonly #replica: Replica;
  readonly #clock: Clock;
  /** Samples of the store's revision with their monotonic times, oldest first. A periodic
   * compaction goes up to the newest sample that is older than the retention. */
  readonly #revisionSamples = new Queue<{ readonly millis: number; readonly revision: number }>();
  #compactAtMillis = 0;
  /** The stored member list in which this server's own URLs were last found correct; null: never.
   * The list is checked again only after it has changed. */
  #checked: Listings | null = null;
  #isExecuting = false;
  #timer: Timer | null = null;

  constructor(settings: UpkeepSettings, replica: Replica, clock: Clock) {
    this.#settings = settings;
    this.#replica = replica;
    this.#clock = clock;
  }

  start(): void {
    const pauseMillis = this.#checked === null ? pollMillis.unlisted : pollMillis.listed;
    this.#timer = this.#clock.after(pauseMillis, () => this.start());
    const { state } = this.#replica;
    if (state === null || this.#isExecuting) return;
    const command = this.#listing(state) ?? this.#historyLimit(state) ?? this.#compaction(state);
    if (command === null) return;
    this.#isExecuting = true;
    // The outcome is ignored: after a failure, a later check finds the same task and repeats it.
    this.#replica.execute(encodeCommand(command), () => {
      this.#isExecuting = false;
    });
  }

  stop(): void {
    this.#timer?.cancel();
  }

  #listing({ listings: stored }: StateView): Command | null {
    if (stored === this.#checked) return null;
    const { peerId } = this.#replica.status().self;
    const listings = listedMembers(this.#replica, this.#settings).map(({ listing }) => listing);
    const own = listings.find((listing) => listing.peerId === peerId);
    if (own === undefined || listings.length > listingLimits.listings) return null;
    const clientUrls = clientUrlsOf(this.#settings);
    // Peer URLs that MemberAdd or MemberUpdate has set must not be overwritten by the settings.
    const peerUrls = own.peerUrls.length > 0 ? own.peerUrls : this.#settings.advertisePeerUrls;
    const old = stored.listings.find((listing) => listing.peerId === peerId);
    if (`${clientUrls} ${peerUrls}` === `${old?.clientUrls ?? ''} ${old?.peerUrls ?? ''}`) {
      this.#checked = stored;
      return null;
    }
    const changed = listings.with(listings.indexOf(own), { ...own, peerUrls, clientUrls });
    return { op: 'setListings', tag: null, index: stored.index, listings: changed };
  }

  #historyLimit(state: StateView): Command | null {
    const { historyMib } = this.#settings;
    // A change of the policy counts as a write, after which the cluster could not be given up. An
    // unused cluster has no history to limit.
    if (state.stage !== 'used') return null;
    const { name } = keyHistorySetting;
    const { index, words: settings } = state.policy();
    if (historyMib === null || settings.some((setting) => setting.name === name) || !this.#leads)
      return null;
    return { op: 'setPolicy', words: [{ name, value: String(historyMib) }], expectedIndex: index };
  }

  #compaction(state: StateView): Command | null {
    const millis = this.#clock.monotonicMillis();
    if (millis < this.#compactAtMillis) return null;
    const { autoCompactionMode, autoCompactionRetention } = this.#settings;
    const keptMillis = parseDuration(autoCompactionRetention, hourMillis);
    if (keptMillis === 0) return null;
    let revision = 0;
    if (autoCompactionMode === 'revision') {
      this.#compactAtMillis = millis + byRevisionMillis;
      revision = state.revision - Number(autoCompactionRetention);
    } else if (keptMillis !== null) {
      this.#compactAtMillis = millis + Math.min(keptMillis / 10, periodicMillisMax);
      // Followers record samples too. Otherwise a new leader could not compact until a whole
      // retention time has passed.
      this.#revisionSamples.push({ millis, revision: state.revision });
      while ((this.#revisionSamples.at(0)?.millis ?? millis) <= millis - keptMillis) {
        revision = this.#revisionSamples.shift()?.revision ?? 0;
      }
    }
    if (revision <= state.keyChanges.compactedRevision || !this.#leads) return null;
    return { op: 'compactKeys', tag: null, revision };
  }

  get #leads(): boolean {
    return this.#replica.status().self.role === 'leader';
  }
}

function clientUrlsOf(settings: UpkeepSettings) {
  const { advertiseClientUrls, etcdListen } = settings;
  if (advertiseClientUrls.length > 0) return advertiseClientUrls;
  const fixed = etcdListen.filter((address) => portOf(address) > 0).slice(0, listingLimits.urls);
  return fixed.map((address) => `${settings.usesTls ? 'https' : 'http'}://${address}`);
}
