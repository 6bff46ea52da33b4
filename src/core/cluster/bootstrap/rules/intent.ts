/**
 * Turns the settings of a server, its data directory and its account's note into the one way in
 * which it gets into a cluster (docs/adr/0007). first-start.ts decides each step on that way.
 *
 * Invariant: a server that was in a cluster, or has signed for one, never searches as a new one.
 */

/** What is known before a server opens its network. */
export interface StartFacts {
  /** `signed`: it has no cluster, but a bootstrap record with this server's signature. `restored`:
   * it was restored from a backup, and other servers may have been too. */
  readonly directory: 'empty' | 'signed' | 'evicted' | 'restored' | 'member';
  /** Whether the account's note says that the empty directory was in a cluster. */
  readonly hasLostData: boolean;
  /** `changing`: DNS or a command names some of the peers. */
  readonly peers: 'none' | 'fixed' | 'changing';
  readonly expect: number | 'srv' | null;
  readonly leader: boolean;
  readonly usesMdns: boolean;
  readonly isReplica: boolean;
  /** Whether another server is to create the cluster from backups (the setting `restore-from`). */
  readonly awaitsRestore: boolean;
  /** Whether the server's port changes at each start, so that only mDNS can find it. */
  readonly hasAnyPort: boolean;
}

/** How a server gets into its cluster. */
export interface Intent {
  /**
   * - `member`: it is in a cluster. `restored`: it starts one from a backup (restored-start.ts).
   * - `create`: it creates a cluster before it opens its network.
   * - `alone`: it searches, and creates a cluster if it finds none.
   * - `leader`: it asks its peers, and creates a cluster if they are in none.
   * - `together`: it joins a cluster, or creates one with others (bootstrap.ts).
   * - `join`, `recover` (its data is lost), `rejoin` (it was evicted), `awaitRestore`: it joins.
   */
  readonly kind:
    | 'member'
    | 'restored'
    | 'create'
    | 'alone'
    | 'leader'
    | 'together'
    | 'join'
    | 'recover'
    | 'rejoin'
    | 'awaitRestore';
  /** How many servers create the cluster `together`. `srv`: as many as there are seed addresses.
   * `peers`: all that its peers name, directly or not. */
  readonly expect: number | 'srv' | 'peers' | null;
  readonly usesMdns: boolean;
  /** Whether the server gives up a cluster that nobody has used (giving-up.ts). */
  readonly mayGiveUp: boolean;
}

/** Decides how a server gets into its cluster. */
export function intentOf(facts: StartFacts): Intent {
  const { directory, peers, expect, leader, usesMdns } = facts;
  const intent = (kind: Intent['kind'], expect: Intent['expect'] = null): Intent => {
    return { kind, expect, usesMdns, mayGiveUp: !leader };
  };
  if (directory === 'member' || directory === 'restored') return intent(directory);
  if (directory === 'evicted') return intent('rejoin');
  if (facts.awaitsRestore) return intent('awaitRestore');
  if (expect === 'srv' ? !leader : (expect ?? 1) > 1) return intent('together', expect);
  if (facts.hasLostData) return intent('recover');
  if (facts.isReplica) return intent('join');
  if (peers === 'none' && directory === 'empty') {
    return intent(leader || (facts.hasAnyPort && !usesMdns) ? 'create' : 'alone');
  }
  if (leader) return intent('leader');
  // DNS or a command may show each server a part of the list, and the servers of each part would
  // then create a cluster of their own.
  return peers === 'fixed' && expect === null ? intent('together', 'peers') : intent('join');
}
