/**
 * A member's links under large replies: what its frames keep in memory, and a queue that is full.
 */

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import type { Append } from '../../../../../src/core/raft/messages.ts';
import type { Entry, Membership } from '../../../../../src/core/raft/types.ts';
import type { Requests } from '../../../../../src/core/replica/consensus/requests.ts';
import { ForwardedQueue } from '../../../../../src/core/replica/links/forwarded-queue.ts';
import {
  MemberLinks,
  type MemberLinksDeps,
} from '../../../../../src/core/replica/links/member-links.ts';
import type { Reply } from '../../../../../src/service/state/commands/commands.ts';
import { reply } from '../../../../../src/service/state/reply-format.ts';
import { FakeClock } from '../../../../support/fake-clock.ts';
import {
  decodeForward,
  encodeForward,
  encodeMessage,
} from '../../../../support/transport/whole-frames.ts';

function linksWith(transport: Partial<MemberLinksDeps['transport']>): MemberLinks {
  const self = { memberId: 1, clusterId: 'c' } as Membership;
  const peers = { maySpeakFor: () => true, isOnThisHost: () => true, peerHandshake: () => self };
  const queue = new ForwardedQueue(
    new FakeClock(),
    () => false,
    () => false,
  );
  return new MemberLinks(self, { peers, transport, queue, reply } as unknown as MemberLinksDeps);
}

test('an entry does not keep all that was read from the socket with it', () => {
  const data = new Uint8Array(100).fill(7);
  const entry: Entry = {
    index: 1,
    term: 1,
    kind: 'command',
    timeMillis: 0,
    data,
    configuration: null,
    encoded: null,
  };
  const numbers = { from: 2, to: 1, term: 1, sequence: 1, prevIndex: 0, prevTerm: 0, commit: 0 };
  const frame = encodeMessage({ type: 'append', ...numbers, entries: [entry] });
  const read = new Uint8Array(65_536);
  read.set(frame);
  const { entries } = linksWith({}).messageIn('b', read.subarray(0, frame.length)) as Append;
  assert.is(entries[0]?.data.join(), data.join());
  assert.is(entries[0]?.data.buffer.byteLength, frame.length);
});

test('a follower learns at once that a reply did not fit the queue', () => {
  const sent: string[] = [];
  const links = linksWith({
    send: (_peer, _channel, [frame]) => {
      const message = decodeForward(frame as Uint8Array);
      if (message.type !== 'notExecuted') return false;
      sent.push(`${message.ref} ${message.error.code}`);
      return true;
    },
  });
  const entry = { index: 2, term: 1 };
  const executeHere: Requests<Reply>['executeHere'] = (_command, answer) =>
    answer({ ok: true, value: { kind: 'session', session: 2, ...entry }, entry });
  const frame = encodeForward({ type: 'execute', ref: 5, command: Uint8Array.of(1) });
  links.forwarded('b', frame, { executeHere } as Requests);
  assert.equal(sent, ['5 TIMEOUT']);
});

test.run();
