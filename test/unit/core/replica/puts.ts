/**
 * Entries for tests that need a machine with some state.
 */

import type { Machine } from '../../../../src/service/state/machine.ts';
import { text } from '../../../support/state/fixtures.ts';

/** Applies puts of seven keys in term 1. @param value of each; its key if none is given */
export function applyPuts(machine: Machine, count: number, value: Uint8Array | null = null): void {
  for (let i = 0; i < count; i++) {
    const index = machine.appliedIndex + 1;
    const key = text(`key ${index % 7}`);
    const put = {
      op: 'put',
      tag: null,
      key,
      value: value ?? key,
      lease: 0,
      prevKv: false,
    } as const;
    machine.apply({ index, term: 1, timeMillis: index }, put);
  }
}
