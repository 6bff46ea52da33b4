/**
 * Handles damage on the disk, found by the scrubber (storage/log/scrubber.ts) or by a reader of the
 * log. The member logs each damaged place once, shows the damage in its status while it exists, and
 * writes a checkpoint: compaction then drops the damaged entries before the checkpoint.
 *
 * The server remains a member. Its recent votes and acknowledgements are in memory and intact on
 * disk, and the damaged entries are committed, so other members have them. But the server should
 * not lead: followers may need the damaged entries, and a leader that cannot read its log must end.
 * So it reports its disk as failed, and the membership planner moves the leadership. After a
 * restart it would not continue from this log (docs/adr/0015).
 */

import type { Index } from '../../raft/types.ts';
import { type DiskError, entriesText } from '../../storage/disk/disk.ts';
import type { Scrub, ScrubFinding, ScrubStatus } from '../../storage/log/log-store.ts';
import type { PartDeps } from '../part-deps.ts';

/** What the operator should do, by kind of damage. */
const todos: Readonly<Record<ScrubFinding['kind'], string>> = {
  log:
    'this server continues to run; restart it while the others have a leader, and it ' +
    'repairs itself; consider another disk',
  records:
    'these records cannot be read on this server: to restore them, remove it from the ' +
    'cluster and let it join again',
};

export interface ScrubReportDeps extends PartDeps<'log'> {
  /** Rereads the log's files in the background to find damage; null if they are not checked. */
  readonly scrub: Scrub | null;
  /** Requests a checkpoint of the state applied so far. */
  readonly wantCheckpoint: () => void;
}

export class ScrubReport {
  readonly #deps: ScrubReportDeps;
  /** The damaged places that have been logged, as `file:offset`, so that each is logged once. */
  readonly #reported = new Set<string>();
  /** The damage found in the current pass of the scrubber, and in the last complete pass. */
  #found: ScrubFinding[] = [];
  #foundBefore: readonly ScrubFinding[] = [];

  constructor(deps: ScrubReportDeps) {
    this.#deps = deps;
  }

  /** For operators: what is damaged and what to do; null when no damage is known. */
  get line(): string | null {
    const [first] = [...this.#found, ...this.#foundBefore];
    if (first === undefined) return null;
    const { kind, file, offset, entries } = first;
    return `${file} is damaged at byte ${offset}${entriesText(entries)}; ${todos[kind]}`;
  }

  /** Whether entries are damaged that followers may need from a leader. */
  get isUnfitToLead(): boolean {
    return this.ranges > 0;
  }

  /** Number of known damaged places. */
  get ranges(): number {
    return new Set([...this.#found, ...this.#foundBefore].map(keyOf)).size;
  }

  /** The progress of the background check for damage; null if the files are not checked. */
  get status(): ScrubStatus | null {
    return this.#deps.scrub?.status ?? null;
  }

  start(): void {
    this.#deps.scrub?.start({
      found: (finding) => this.#take(finding),
      roundEnded: () => this.#roundEnded(),
    });
  }

  stop(): void {
    this.#deps.scrub?.stop();
  }

  /** Records damage that was met outside the scrubber, when an entry was read. */
  met(kind: ScrubFinding['kind'], index: Index, { damage, message }: DiskError): void {
    const entries = { first: index, last: index };
    const unknown = { file: 'the log', offset: 0, entries, reason: message };
    this.#take({ kind, ...(damage ?? unknown) });
  }

  #take(finding: ScrubFinding): void {
    const { log, wantCheckpoint } = this.#deps;
    this.#found.push(finding);
    const { kind, file, offset, entries, reason } = finding;
    if (kind === 'log') wantCheckpoint();
    const key = keyOf(finding);
    if (this.#reported.has(key)) return;
    this.#reported.add(key);
    const range = entries === null ? {} : { firstIndex: entries.first, lastIndex: entries.last };
    log.error({ file, offset, ...range, reason, todo: todos[kind] }, 'damage found on the disk');
  }

  #roundEnded(): void {
    const { log } = this.#deps;
    if (this.#foundBefore.length > 0 && this.#found.length === 0) {
      log.info({}, 'the damaged files are no longer in use');
    }
    this.#foundBefore = this.#found;
    this.#found = [];
  }
}

function keyOf({ file, offset }: ScrubFinding): string {
  return `${file}:${offset}`;
}
