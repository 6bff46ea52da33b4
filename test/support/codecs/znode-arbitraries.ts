/**
 * Random writes of znodes, their reply and their rows, as they travel.
 */

import * as fc from 'fast-check';
import type { SessionTag } from '../../../src/service/model/sessions/session-tag.ts';
import type {
  ZnodeCommand,
  ZnodeOp,
  ZnodeReply,
  ZnodeRequest,
} from '../../../src/service/state/zookeeper/znode-commands.ts';
import type { ZnodeRow } from '../../../src/service/state/zookeeper/znode-rows.ts';
import { caller } from './auth-arbitraries.ts';
import { bytes, counter, leaseId, line } from './basic-arbitraries.ts';

const is = <const T>(value: T): fc.Arbitrary<T> => fc.constant(value);
const few = <T>(of: fc.Arbitrary<T>): fc.Arbitrary<T[]> => fc.array(of, { maxLength: 3 });

const data = fc.option(bytes);
const identity = { scheme: fc.oneof(line, is('world')), id: fc.oneof(line, is('anyone')) };
const identities = few(fc.record(identity));
const acl = few(fc.record({ permissions: fc.integer(), ...identity }));
const expected = { path: line, version: fc.integer() };

const op: fc.Arbitrary<ZnodeOp> = fc.oneof(
  fc.record({ op: is('create'), path: line, data, acl, mode: fc.nat(255), ttlMillis: counter }),
  fc.record({ op: is('setData'), ...expected, data }),
  fc.record({ op: is('delete'), ...expected }),
  fc.record({ op: is('check'), ...expected }),
  fc.record({ op: is('setAcl'), ...expected, acl }),
);

const request: fc.Arbitrary<ZnodeRequest> = fc.oneof(
  op,
  fc.record({ op: is('multi'), ops: few(op) }),
  fc.record({
    op: is('connect'),
    password: bytes,
    timeoutMillis: fc.nat(),
    lastZxid: counter,
    identities,
  }),
  fc.record({ op: is('auth'), identities }),
  fc.record({ op: is('auth'), identities, caller }),
  fc.record({ op: is('close') }),
  fc.record({ op: is('setConfig'), index: counter, data: bytes }),
);

const connection = { attachment: counter, sequence: counter };

/** Every command that writes znodes. */
export function znodeCommand(tag: fc.Arbitrary<SessionTag | null>): fc.Arbitrary<ZnodeCommand> {
  const writes = few(fc.record({ session: leaseId, ...connection, request }));
  const edit = { path: fc.string(), data: fc.option(bytes), expected: fc.option(counter) };
  return fc.oneof(
    fc.record({ op: is('writeZnodes'), tag, isFull: fc.boolean(), writes }),
    fc.record({ op: is('editZnodes'), tag, isSuper: fc.boolean(), edits: few(fc.record(edit)) }),
  );
}

/** Its reply. */
export const znodeReply: fc.Arbitrary<ZnodeReply> = fc.record({
  kind: is('znodesWritten'),
  zxid: counter,
  index: counter,
  term: counter,
});

/** Every row of the tree. */
export const znodeRow: fc.Arbitrary<ZnodeRow> = fc.oneof(
  fc.record({
    kind: is('znodeTree'),
    zxid: counter,
    configIndex: counter,
    nodes: counter,
    sessions: counter,
  }),
  fc.record({
    kind: is('znodeSession'),
    id: leaseId,
    password: bytes,
    ...connection,
    identities,
    caller,
    owners: few(caller),
  }),
);
