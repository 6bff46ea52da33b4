/**
 * Assertions of the lab's tests about the records in a cluster.
 */

import * as assert from 'uvu/assert';
import type { ClusterStatus } from '../../src/service/proto/client/client-messages.ts';
import type { Lab } from './lab.ts';

/** Asserts that clients read exactly these records, and that each running server has them too after
 * it has caught up. */
export async function assertRecords(lab: Lab, wanted: readonly string[]): Promise<void> {
  const targets = lab.running.map(({ address }) => address);
  const history = await lab.agent().call('readAll', { targets });
  const read = history.flatMap(({ reply }) => (reply?.kind === 'records' ? reply.records : []));
  assert.equal(read, wanted);
  const { commitIndex } = await lab.until('a leader', ({ self }) => self.role === 'leader');
  const hasAll = ({ appliedIndex }: ClusterStatus): boolean => appliedIndex >= commitIndex;
  for (const server of lab.running) {
    await lab.until(`${server.name} has all`, hasAll, { among: [server] });
    const { address } = server;
    assert.equal(await lab.agent().call('recordsAt', { address }), wanted, server.name);
  }
}
