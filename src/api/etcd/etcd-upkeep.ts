/**
 * What a server does regularly for etcd's API. It stores its URLs in its listing. As leader, it
 * compacts the history as `auto-compaction-retention` says, and sets the limit of the history.
 *
 * Invariant: an automatic compaction leaves at least the history that the settings ask for.
 */

import type { Clock, Timer } from '../../base/clock.js';
import { Queue } from '../../base/collections/queue.js';
import { portOf } from '../../base/encoding/addresses.js';
import { keyHistorySetting } from '../../base/limits.js';
import { parseDuration } from '../../base/text/units.js';
import type { ReplicaApi, StateView } from '../../replica/api.js';
import { type Listings, listingLimits } from '../../state/commands/cluster-commands.js';
import { encodeCommand } from '../../state/commands/command-codec.js';
import type { Command } from '../../state/commands/commands.js';
import type { EtcdOptions } from './etcd-context.js';
import { listedMembers } from './listed-members.js';

/** Time between two looks, milliseconds: until this server's listing is right, and afterwards. */
const pollMillis = { unlisted: 250, listed: 1000 };

/** As in etcd: the time between compactions by revision, and the longest between periodic ones. */
const byRevisionMillis = 5 * 60_000;
const periodicMillisMax = 6 * 60_000;

/** As in etcd, a retention without a unit is in hours. */
const hourMillis = 3_600_000;

type Replica = Pick<ReplicaApi, 'state' | 'status' | 'execute'>;

/** The server's settings of these names, and what follows from others. */
export interface UpkeepSettings extends Pick<EtcdOptions, 'hash'> {
  readonly advertiseClientUrls: readonly string[];
  readonly advertisePeerUrls: readonly string[];
  readonly etcdListen: readonly string[];
  readonly usesTls: boolean;
  readonly autoCompactionMode: string;
  readonly autoCompactionRetention: string;
  readonly historyMib: number | null;
}

/** Publishes the server's URLs. On the leader it also compacts the history. */
export class EtcdUpkeep {
  readonly #settings: UpkeepSettings;
  readonly #replica: Replica;
  readonly #clock: Clock;
  /** Revisions that this server had, with their monotonic times, the oldest first. */
  readonly #revisionSamples = new Queue<{ readonly millis: number; readonly revision: number }>();
  #compactAtMillis = 0;
  /** The last listings in which this server's own one was correct. */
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
    // After a failure, a later look finds the same work.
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
    // Those of MemberAdd and MemberUpdate stay.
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
      // Followers take note too, so that a new leader can go on at once.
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
