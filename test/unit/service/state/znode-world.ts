/**
 * Random writes of znodes for histories (snapshot-world.ts): few paths and sessions, so that they
 * meet.
 */

import type { Rng } from '../../../../src/core/base/rng.ts';
import type {
  AclEntry,
  ZnodeOp,
  ZnodeRequest,
  ZnodeWrite,
} from '../../../../src/service/state/zookeeper/znode-commands.ts';
import type { ZnodeView } from '../../../../src/service/state/zookeeper/znodes.ts';

const password = new Uint8Array(16).fill(7);
const ann = { scheme: 'digest', id: 'ann:hash' };
const quota = '/zookeeper/quota/a';
const quotaPaths = [quota, `${quota}/zookeeper_limits`, `${quota}/zookeeper_stats`];

/** The writes of one command, for a machine with these sessions. */
export function randomZnodeWrites(rng: Rng, { sessions }: ZnodeView): readonly ZnodeWrite[] {
  const known = [...sessions.values()][rng.below(sessions.size)];
  if (known === undefined || rng.below(8) === 0) {
    const own = { password, timeoutMillis: rng.below(90_000), lastZxid: 0 };
    const request = { op: 'connect', ...own, identities: [] } as const;
    const session = rng.below(2) === 0 ? 0 : (known?.id ?? 0);
    return [{ session, attachment: 1 + rng.below(99), sequence: 0, request }];
  }
  const { id: session, attachment, sequence } = known;
  return Array.from({ length: rng.below(20) }, (_, at) => {
    return { session, attachment, sequence: sequence + 1 + at, request: requestOf(rng) };
  });
}

function requestOf(rng: Rng): ZnodeRequest {
  const kind = rng.below(100);
  if (kind === 0) return { op: 'close' };
  if (kind < 3) return { op: 'auth', identities: [ann] };
  if (kind < 4) return { op: 'setConfig', index: rng.below(99), data: Uint8Array.of(kind) };
  if (kind > 25) return opOf(rng);
  return { op: 'multi', ops: Array.from({ length: rng.below(4) }, () => opOf(rng)) };
}

function opOf(rng: Rng): ZnodeOp {
  const names = Array.from({ length: 1 + rng.below(2) }, () => `/${'abc'[rng.below(3)]}`);
  const path = quotaPaths[rng.below(25)] ?? names.join('');
  const data = rng.below(5) === 0 ? null : new Uint8Array(rng.below(30)).fill(rng.below(256));
  const acl: AclEntry[] = [{ permissions: 31, scheme: 'world', id: 'anyone' }];
  if (rng.below(3) === 0) acl.push({ permissions: rng.below(3), ...ann });
  switch (rng.below(8)) {
    case 0:
    case 1:
      return { op: 'delete', path, version: -1 };
    case 2:
      return { op: 'setData', path, data, version: rng.below(3) - 1 };
    case 3:
      return { op: 'setAcl', path, acl, version: -1 };
    default: {
      const mode = Math.max(0, rng.below(10) - 3);
      return { op: 'create', path, data, acl, mode, ttlMillis: mode > 4 ? rng.below(20_000) : 0 };
    }
  }
}
