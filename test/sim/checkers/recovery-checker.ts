/**
 * Checks that a reopened log contains exactly what was on disk, with or without pending writes. No
 * term, vote or entry whose write was completed may be missing, and nothing may be changed.
 */

import type { RecoveredLog } from '../../../src/core/storage/log/log-store.ts';
import type { Marks } from '../marks.ts';
import type { CommittedPrefixes } from './log-checker.ts';
import { type PrefixLog, prefixHash, type TrackedMember } from './tracked-member.ts';
import { demand } from './violation.ts';

/** Checks the result of opening a log, and updates `tracked` to it. */
export class RecoveryChecker {
  readonly #marks: Marks;
  readonly #committed: CommittedPrefixes;

  constructor(marks: Marks, committed: CommittedPrefixes) {
    this.#marks = marks;
    this.#committed = committed;
  }

  opened(tracked: TrackedMember, recovered: RecoveredLog): void {
    const { name, disk, pending } = tracked;
    if (recovered.tornBytes > 0) this.#marks.hit('torn tail cut');
    tracked.pending = [];
    if (tracked.mayBeReplaced) this.#maybeReplaced(tracked, recovered);
    let found = fits(tracked, recovered);
    for (const { persist, hashes } of found ? [] : pending) {
      if (persist.hardState !== null) tracked.hardState = persist.hardState;
      if (persist.truncateFrom !== null) disk.cut(persist.truncateFrom);
      found = fits(tracked, recovered);
      for (let i = 0; !found && i < persist.entries.length; i++) {
        const entry = persist.entries[i] as (typeof persist.entries)[number];
        disk.add(entry.index, entry.term, hashes[i] as number);
        found = fits(tracked, recovered);
      }
      if (!found) continue;
      this.#marks.hit('write survived the crash it was in');
      break;
    }
    demand(
      found,
      () =>
        `${name} forgot: its log ends at ${recovered.lastIndex}, ` +
        `term ${recovered.hardState.term}, ` +
        `but its disk had ${disk.lastIndex}, term ${tracked.hardState.term}`,
    );
    checkTail(name, disk, recovered);
    this.#checkBase(tracked, recovered);
    tracked.memory.copy(disk);
    tracked.commit = recovered.base.index;
    tracked.logBase = recovered.base.index;
    tracked.role = 'follower';
    tracked.reads.clear();
    const { base, origin, configurations } = recovered;
    // A snapshot contains a configuration that its server never wrote.
    tracked.configurationIndexes = base.index > origin.index ? [base.configurationIndex] : [];
    for (const { index } of configurations) tracked.configurationIndexes.push(index);
    const newest = configurations[configurations.length - 1];
    tracked.configuration = newest?.configuration ?? base.configuration;
    tracked.configurationIndex = newest?.index ?? base.configurationIndex;
  }

  /** A log replaced by a snapshot begins after it, without entries. Term and vote must be
   * unchanged, because they are promises; `fits` checks them. */
  #maybeReplaced(tracked: TrackedMember, { base, lastIndex }: RecoveredLog): void {
    tracked.mayBeReplaced = false;
    const { disk } = tracked;
    const isOwn = base.index <= disk.lastIndex && disk.term(base.index) === base.term;
    if (isOwn || base.index !== lastIndex) return;
    this.#marks.hit('snapshot of another installed');
    disk.replace(base.index, base.term, (index) => this.#committed.hash(index));
  }

  /** The base of a log must be a committed entry of that log, so that it cannot be truncated. */
  #checkBase({ name, disk }: TrackedMember, { base, origin }: RecoveredLog): void {
    demand(origin.index === disk.baseIndex, () => `${name} forgot where its log began`);
    if (base.index === origin.index) return;
    this.#marks.hit('started from a compacted log');
    const isOwn = base.term === disk.term(base.index) && base.index <= disk.lastIndex;
    const isCommitted = disk.hash(base.index) === this.#committed.hash(base.index);
    demand(
      isOwn && isCommitted && base.index <= this.#committed.commitMax,
      () => `${name} is based on entry ${base.index} of term ${base.term}, which is not committed`,
    );
  }
}

function fits({ disk, hardState }: TrackedMember, recovered: RecoveredLog): boolean {
  const { lastIndex, termRuns, hardState: found } = recovered;
  const lastTerm = termRuns[termRuns.length - 1]?.term ?? recovered.base.term;
  return (
    disk.lastIndex === lastIndex &&
    (lastIndex === disk.baseIndex || disk.term(lastIndex) === lastTerm) &&
    found.term === hardState.term &&
    found.vote === hardState.vote
  );
}

/** Every entry that is returned must be the one that was written. */
function checkTail(name: string, disk: PrefixLog, { tail }: RecoveredLog): void {
  const first = tail[0];
  if (first === undefined) return;
  let hash = disk.hash(first.index - 1);
  for (const entry of tail) {
    hash = prefixHash(hash, entry);
    demand(
      hash === disk.hash(entry.index),
      () => `${name} read back another entry ${entry.index} than it wrote`,
    );
  }
}
