/**
 * Events of a simulated server. From them the checkers know what is on its disk and what it has
 * sent.
 */

import type { PeerAddresses } from '../../../src/core/base/encoding/address-list.ts';
import type { Index, Membership } from '../../../src/core/raft/types.ts';
import type { ScrubFinding } from '../../../src/core/storage/log/log-store.ts';
import type { OpenedWal } from '../../../src/core/storage/log/open-wal.ts';
import type { Neighbour } from '../../../src/core/transport/messages/greeting.ts';
import type { ControlMessage } from '../../../src/core/transport/messages/peer-messages.ts';
import type { SignedBootstrap } from '../../../src/core/wire/bootstrap-record.ts';
import type { ServerRun } from '../checkers/bootstrap-checker.ts';
import type { TrackedMember } from '../checkers/tracked-member.ts';
import type { StoreWatcher } from './sim-store.ts';

/** Receives the events of a server. */
export interface ServerEvents extends StoreWatcher {
  /** The log is open. Returns what the checkers know of this member; null: they do not watch it. */
  opened(place: Membership, opened: OpenedWal): TrackedMember | null;
  persisted(tracked: TrackedMember): void;
  /** The log will drop its entries up to this one. */
  compacts(index: Index): void;
  /** A snapshot may replace the beginning of its log. */
  installs(tracked: TrackedMember): void;
  /** The log has free space again, or has run out of it. */
  spaceChanged(hasSpace: boolean): void;
  sending(tracked: TrackedMember, frame: Uint8Array): void;
  /** Scrubbing found damage. */
  damaged(finding: ScrubFinding): void;
  /** The server sends a control message. */
  saying(run: ServerRun, message: ControlMessage): void;
  /** The server's run (peer id and incarnation), as on its disk. */
  supervisor(run: ServerRun): void;
  /** The server has created a cluster alone. */
  bootstrapped(): void;
  /** The server was started like a first one and found no cluster that has it as a member. @returns
   * whether it may create one */
  wouldCreate(): boolean;
  /** The server's signature is on disk. */
  signed(run: ServerRun, bootstrap: SignedBootstrap): void;
  /** The server's membership is on disk. */
  placed(membership: Membership): void;
  /** The other members, or their addresses, may have changed. */
  otherMembers?(others: readonly PeerAddresses[]): void;
  /** The server has given up its cluster. It ends once its directory has the returned identity, and
   * must then be started again. @param addresses where it has found other clusters */
  gaveUp(addresses: readonly string[]): ServerRun;
  /** The server has taken a secret, and must be started again with what it has heard. */
  startsOver?(heard: readonly Neighbour[]): void;
  /** A restarted server sent a handshake before this one had noticed the end of its previous
   * run. */
  secondRun(): void;
  /** The server was removed from the cluster. */
  removed(): void;
  /** The server has ended: as requested, or because of a failure. */
  ended(how: 'stopped' | 'gaveUp' | 'failed', reason: string): void;
}
