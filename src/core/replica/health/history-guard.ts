/**
 * Keeps a leader from overwriting entries that this member knows to be committed
 * (raft/replication/lost-entries.ts). It notes on disk how far the log is committed, checks each
 * append against that, and compares the committed terms with those of each new leader.
 *
 * Invariant: neither an append nor a snapshot replaces an entry that the notes count as committed,
 * as long as the leader remembers the term after it.
 */

import type { RaftCore } from '../../raft/core.ts';
import type { Message } from '../../raft/messages.ts';
import {
  type CommittedHistory,
  contradictsCommitted,
  hasForked,
  type TermStart,
} from '../../raft/replication/lost-entries.ts';
import { type Entry, type Index, type MemberId, noMember, type Term } from '../../raft/types.ts';
import {
  decodeHistory,
  encodeHistory,
  type NotesStore,
  noNotes,
  termStartsMax,
} from '../../storage/codecs/notes-codec.ts';
import type { AskMember, PartDeps } from '../part-deps.ts';

/** The name of the request for a leader's committed terms (`AskMember`). */
export const termStartsRequest = 'termStarts';

/** The shortest time between two writes of the notes, milliseconds. Each costs two syncs. */
const noteEveryMillis = 1000;

/** The pause before a leader that could not tell its terms is asked again, milliseconds. */
const askAgainMillis = 200;

export interface HistoryGuardDeps extends PartDeps<'clock'> {
  readonly askMember: AskMember;
  readonly self: MemberId;
  readonly core: Pick<RaftCore, 'term' | 'leader' | 'lastIndex' | 'termAt'>;
  readonly durableTerm: () => Term;
  readonly file: NotesStore | undefined;
  /** Called when the leader lacks committed entries of this member. @param reason one line */
  readonly lost: (reason: string) => void;
}

/** Guards the committed entries of one member. */
export class HistoryGuard {
  readonly #deps: HistoryGuardDeps;
  #committed: CommittedHistory['committed'];
  #termStarts: readonly TermStart[];
  #appliedTerm: Term;
  /** When the notes may be written next, and the leader asked next, monotonic milliseconds. */
  #noteAt = 0;
  #askAt = 0;
  /** The leader whose terms fit those of this member; `noMember`: none has answered yet. */
  #compared: MemberId = noMember;
  /** Whether that leader had applied enough of its own term to compare this term too. */
  #isSettled = false;
  #isStopped = false;

  /** @param applied the index of the last entry that the state machine has applied
   * @param origin the index at which the log of a new member begins */
  constructor(applied: Index, origin: Index, deps: HistoryGuardDeps) {
    this.#deps = deps;
    const { committed, termStarts: starts } = deps.file?.notes ?? noNotes;
    this.#appliedTerm = deps.core.termAt(applied) ?? 0;
    // The majority can commit an entry before this member has written it. After a crash, the notes
    // may therefore name an entry that this log lacks, and the last checkpoint is guarded instead.
    const isInLog =
      committed.index > applied && deps.core.termAt(committed.index) === committed.term;
    // A new member has only the origin, which is not guarded: the log of a restored cluster begins
    // later, so its leader would seem to have lost a committed entry.
    const checkpoint = applied > origin ? { index: applied, term: this.#appliedTerm } : null;
    this.#committed = isInLog ? committed : (checkpoint ?? noNotes.committed);
    this.#termStarts = starts;
  }

  /** The last entry that this member knows to be committed, also from before its start. */
  get committed(): CommittedHistory['committed'] {
    return this.#committed;
  }

  /** Whether the leader is known to have this member's committed entries, or cannot tell. A
   * snapshot must wait for that, because it replaces the whole log. */
  get trustsLeader(): boolean {
    return this.#compared !== noMember && this.#compared === this.#deps.core.leader;
  }

  applied({ index, term, timeMillis }: Entry): void {
    const previousTerm = this.#appliedTerm;
    this.#appliedTerm = term;
    if (index > this.#committed.index) this.#committed = { index, term };
    const last = this.#termStarts.at(-1);
    if (term === last?.term && index === last.index + 1) {
      this.#termStarts = this.#termStarts.with(-1, { ...last, timeMillis });
    } else if (term > previousTerm && term > (last?.term ?? 0)) {
      const start = { term, index, previousTerm, timeMillis: 0 };
      this.#termStarts = [...this.#termStarts, start].slice(-termStartsMax);
    }
  }

  /** Whether the core may get a message. */
  admits(message: Message): boolean {
    const { core, lost } = this.#deps;
    if (message.type !== 'append' || message.term < core.term) return true;
    if (!contradictsCommitted(message, this.#committed, (at) => core.termAt(at))) return true;
    lost(lossText(this.#committed.index));
    return false;
  }

  /** The answer to `termStartsRequest`. Only a leader tells its terms: of two members that differ,
   * the one that leads must continue. */
  answer(): Uint8Array {
    const { leader, term, lastIndex } = this.#deps.core;
    const answer = { term, lastIndex, termStarts: [...this.#termStarts] };
    return encodeHistory(leader === this.#deps.self ? answer : null);
  }

  /** Asks a member that may lead. If this member has the higher term, it would depose that leader
   * without ever following it. */
  linkUp(member: MemberId): void {
    if (this.#deps.core.leader === noMember) this.#ask(member);
  }

  /** @param isHandover whether a running leader has handed over. Its successor then serves the
   * writes that have waited before it is asked. Its appends are checked from the start. */
  roleChanged(isHandover: boolean): void {
    this.#compared = noMember;
    this.#askAt = isHandover ? this.#deps.clock.monotonicMillis() + askAgainMillis : 0;
    this.#askLeader();
  }

  ticked(): void {
    const now = this.#deps.clock.monotonicMillis();
    if (now >= this.#noteAt && this.#note()) this.#noteAt = now + noteEveryMillis;
    this.#askLeader();
  }

  stop(): void {
    this.#isStopped = true;
    this.#note();
  }

  /** @returns whether there was something new to note */
  #note(): boolean {
    const { file, core, durableTerm } = this.#deps;
    // With an older term on disk, this member would obey a deposed leader after a crash. Such a
    // leader may rightly lack committed entries.
    if (file === undefined || durableTerm() !== core.term) return false;
    if (file.notes.committed.index >= this.#committed.index) return false;
    file.change({ committed: this.#committed, termStarts: [...this.#termStarts] });
    return true;
  }

  #askLeader(): void {
    const { clock, core, self } = this.#deps;
    if (core.leader === noMember || core.leader === self) return;
    if (this.trustsLeader && this.#isSettled) return;
    if (clock.monotonicMillis() < this.#askAt) return;
    this.#askAt = clock.monotonicMillis() + askAgainMillis;
    this.#ask(core.leader);
  }

  #ask(member: MemberId): void {
    const { askMember, core, self, lost } = this.#deps;
    const asked = { term: core.term, index: this.#committed.index };
    askMember(member, termStartsRequest, new Uint8Array(0), (outcome) => {
      if (this.#isStopped || core.leader === self) return;
      if (!outcome.ok) return;
      const history = decodeHistory(outcome.value);
      if (history === null) return;
      const { term, lastIndex, termStarts: others } = history;
      const own = { committed: this.#committed, termStarts: this.#termStarts };
      const isShort = term >= asked.term && lastIndex < asked.index;
      if (isShort || hasForked(own, others)) lost(lossText(own.committed.index));
      else this.#fits(member, this.#isConclusive(others.at(-1)));
    });
  }

  /** A snapshot must not wait for a settled comparison: a new leader may need this member to
   * commit its first entry. The terms that it has applied cover all that its snapshot has. */
  #fits(member: MemberId, isSettled: boolean): void {
    this.#compared = member;
    this.#isSettled = isSettled;
  }

  /** Whether the leader has applied as much of the current term as is needed to compare it. */
  #isConclusive(leaders: TermStart | undefined): boolean {
    if (leaders?.term !== this.#deps.core.term) return false;
    const own = this.#termStarts.at(-1);
    return leaders.timeMillis > 0 || own?.term !== leaders.term || own.timeMillis === 0;
  }
}

function lossText(index: Index): string {
  return (
    `the cluster has lost committed entries that this server has, up to entry ${index}: another ` +
    'server was set back to an old copy of its data. This server keeps its log, and takes no ' +
    'part. Stop it, save its data (quorate snapshot save --data), and move its data directory ' +
    'away to let it join again'
  );
}
