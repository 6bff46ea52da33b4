/**
 * How a replica takes over a snapshot: who may give it one or get one, that it ends, closes its
 * log and starts over, in this order, and that it can be stopped at any moment of that.
 */

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { Rng } from '../../../../src/core/base/rng.ts';
import { enterJoint } from '../../../../src/core/raft/configuration/conf-change.ts';
import type { Message } from '../../../../src/core/raft/messages.ts';
import { raftOptionsDefault } from '../../../../src/core/raft/options.ts';
import type { HardState, LogBase, Membership } from '../../../../src/core/raft/types.ts';
import { GuardedStore } from '../../../../src/core/replica/checkpoints/guarded-store.ts';
import { Refs } from '../../../../src/core/replica/consensus/driver.ts';
import type { OpenedLog } from '../../../../src/core/replica/data-directory.ts';
import { Replica, type ReplicaDeps } from '../../../../src/core/replica/replica.ts';
import { encodeHistory } from '../../../../src/core/storage/codecs/notes-codec.ts';
import type { DiskError } from '../../../../src/core/storage/disk/disk.ts';
import type { LogAppend, LogStore } from '../../../../src/core/storage/log/log-store.ts';
import type { SnapshotStore } from '../../../../src/core/storage/snapshots/snapshot-store.ts';
import { decodeMessage } from '../../../../src/core/transport/messages/message-codec.ts';
import {
  decodeTransfer,
  encodeTransfer,
  type TransferMessage,
} from '../../../../src/core/transport/messages/transfer-codec.ts';
import { Machine, MachineParts } from '../../../../src/service/state/machine.ts';
import { Rows } from '../../../../src/service/state/rows/rows.ts';
import { machineVersions } from '../../../../src/service/state/versions.ts';
import { MemoryStore } from '../../../sim/env/memory-store.ts';
import { FakeClock } from '../../../support/fake-clock.ts';
import { Directory, Source } from '../../../support/replica/transfer-world.ts';
import { base } from '../../../support/storage/wal-fixture.ts';
import { CollectedLog } from '../../../support/transport/transport-world.ts';
import { encodeMessage } from '../../../support/transport/whole-frames.ts';

type Port = ReplicaDeps['directory'];

const place: Membership = {
  clusterName: 'c',
  clusterId: 'cluster-1',
  memberId: 2,
  joinIndex: 0,
};

/** Member 2 of three, whose leader is member 1. */
class Stage {
  readonly clock = new FakeClock();
  readonly log = new CollectedLog();
  readonly directory = new Directory();
  readonly source = new Source(20, 'state');
  /** What happened, in order. */
  readonly events: string[] = [];
  readonly sent: { readonly peer: string; readonly frame: Uint8Array }[] = [];
  readonly fatals: string[] = [];
  hardState: HardState = { term: 1, vote: 0 };
  /** How the next installation ends. */
  error: DiskError | null = null;
  canOpen = true;
  /** Its installation takes long enough to be stopped. */
  isLarge = false;
  /** What happens while it installs. */
  meanwhile: () => void = () => {};
  replica: Replica;
  #logs = 0;

  constructor() {
    this.replica = this.#begin(this.opened(base));
    this.settle();
  }

  #begin(opened: OpenedLog): Replica {
    const options = {
      raft: raftOptionsDefault,
      tickMillis: 10,
      snapshotEntries: 1000,
      transferBytesPerSecond: 1e9,
      versions: machineVersions,
      laggardBytesMax: null,
      stateCheckMillis: 0,
    };
    const replica = new Replica(options, place, opened, this.#deps());
    replica.start();
    return replica;
  }

  /** A log that is based on `from`, empty. */
  opened(from: LogBase): OpenedLog {
    this.#logs += 1;
    const name = `log ${this.#logs}`;
    this.events.push(`${name} opened at ${from.index}`);
    const store = {
      append: ({ hardState }: LogAppend, done: () => void) => {
        this.hardState = hardState ?? this.hardState;
        this.clock.afterTurn(done);
      },
      watchSpace: () => {},
      reportFreePages: () => {},
      reportStateBytes: () => {},
      segmentBytes: () => 2 ** 20,
      lacksSegment: () => false,
      close: (closed: () => void) => {
        this.events.push(`${name} closed`);
        this.clock.afterTurn(closed);
      },
    } as unknown as LogStore;
    const { hardState } = this;
    const parts = { hardState, origin: base, base: from, termRuns: [], configurations: [] };
    const recovered = { ...parts, lastIndex: from.index, tail: [], tornBytes: 0 };
    const snapshots = { encode: () => [].values() } as unknown as SnapshotStore;
    const rows = new GuardedStore(new MemoryStore());
    const machine = new Machine(from, MachineParts.of(from, new Rows(rows)));
    return { store, recovered, snapshots, state: { machine, store: rows } };
  }

  settle(): void {
    this.clock.settle();
  }

  /** The leader of a term is heard. */
  heartbeat(from: number, term: number): void {
    const message: Message = {
      type: 'heartbeat',
      from,
      to: 2,
      term,
      commit: 3,
      round: 0,
      isIdle: false,
    };
    this.replica.frames(`p${from}`, 'consensus', [encodeMessage(message)]);
    this.settle();
  }

  say(peer: string, message: TransferMessage): void {
    this.replica.frames(peer, 'snapshot', [encodeTransfer(message)]);
    this.settle();
  }

  /** A peer says that this member needs a snapshot, and names its sender. */
  order(peer: string, sender: number): void {
    this.say(peer, { type: 'needed', index: this.source.index, term: 1, senders: [sender] });
  }

  /** The leader orders the snapshot, and delivers it. */
  deliver(peer: string, transfer = 7): void {
    this.order(peer, Number(peer.slice(1)));
    this.send(peer, transfer);
  }

  /** A peer sends the snapshot, whole. */
  send(peer: string, transfer = 7): void {
    const { header, file, index, entries } = this.source;
    const messages: readonly TransferMessage[] = [
      { type: 'offer', transfer, header, id: 1, estimatedBytes: file.length },
      { type: 'entries', transfer, after: 3, upTo: index, entries: [...entries.values()] },
      { type: 'piece', transfer, offset: 0, bytes: file },
      { type: 'piece', transfer, offset: file.length, bytes: new Uint8Array() },
    ];
    for (const message of messages) this.say(peer, message);
  }

  /** Types of what was said on the snapshot channel. */
  answers(): readonly string[] {
    return this.sent.map(({ frame }) => decodeTransfer(frame).type);
  }

  #deps(): ReplicaDeps {
    const { clock, log, events } = this;
    const { members } = base.configuration;
    return {
      clock,
      log,
      rng: new Rng(1),
      refs: new Refs(new Rng(2)),
      transport: {
        send: (peer: string, channel: string, [frame]: readonly Uint8Array[]) => {
          if (channel === 'snapshot' && frame !== undefined) this.sent.push({ peer, frame });
          if (channel === 'consensus' && frame !== undefined) {
            const message = decodeMessage(frame);
            if (message.type === 'heartbeatReply') events.push(`has ${message.lastIndex}`);
          }
          return true;
        },
      },
      peers: {
        follow: () => {},
        peerHandshake: (peer: string) => ({ memberId: Number(peer.slice(1)) }),
        member: (id: number) => members.find((one) => one.id === id),
        peerOf: (id: number) => `p${id}`,
        committed: () => {},
        maySpeakFor: (peer: string, id: number) => peer === `p${id}`,
      },
      gossip: {
        configured: () => {},
        disk: () => {},
        isDiskFull: () => false,
        health: () => ({ update: 'alive', deadForMillis: 0 }),
        localHealthGood: () => true,
      },
      directory: {
        openIncoming: (...[offer, , done]: Parameters<Port['openIncoming']>) =>
          this.directory.openIncoming(offer, clock, done),
        installIncoming: (...[, signal, done]: Parameters<Port['installIncoming']>) => {
          events.push('installs');
          this.meanwhile();
          clock.afterTurn(() => {
            if (this.isLarge && signal.aborted)
              return done({ code: 'ABORT_ERR', message: '' }, null);
            const at = this.error === null ? this.source.header.base : base;
            done(this.error, this.canOpen ? this.opened(at) : null);
          });
        },
      },
      askMember: (...[, , , answer]: Parameters<ReplicaDeps['askMember']>) =>
        answer({ ok: true, value: encodeHistory({ term: 1, lastIndex: 1000, termStarts: [] }) }),
      membership: () => ({ configured() {}, roleChanged() {}, configurationApplied() {} }),
      distrusted: (reason: string) => this.events.push(`repairs: ${reason}`),
      listener: {
        roleChanged: () => {},
        applied: () => {},
        configurationApplied: () => {},
        campaigned: () => {},
        hasListeners: () => false,
        ticked: () => {},
        replaced: (opened: OpenedLog) => {
          this.replica = this.#begin(opened);
        },
        fatal: (reason: string) => this.fatals.push(reason),
      },
    } as unknown as ReplicaDeps;
  }
}

test('the log is closed, then the snapshot installed, and the member starts over behind it', () => {
  const stage = new Stage();
  stage.heartbeat(1, 4);
  stage.deliver('p1');
  stage.heartbeat(1, 4);
  assert.equal(stage.events, [
    'log 1 opened at 3',
    'has 3',
    'log 1 closed',
    'installs',
    'log 2 opened at 20',
    'has 20',
  ]);
  assert.is(stage.replica.core.status().term, 4, 'the term is that of the log');
  assert.equal(stage.fatals, []);
});

test('only the leader can order a snapshot, and only the server that it names can send it', () => {
  const stage = new Stage();
  stage.deliver('p1');
  stage.heartbeat(1, 4);
  stage.deliver('p3');
  stage.order('p1', 3);
  stage.send('p1');
  assert.is(stage.directory.half, null);
  stage.send('p3');
  assert.ok(stage.events.includes('installs'));
});

test('a former leader finishes its snapshot, and the newer term stays', () => {
  const stage = new Stage();
  stage.heartbeat(1, 4);
  stage.order('p1', 1);
  stage.heartbeat(3, 5);
  stage.order('p3', 3);
  stage.send('p1');
  assert.ok(stage.events.includes('log 2 opened at 20'));
  assert.is(stage.replica.core.status().term, 5);
});

test('a member never goes back: it asks for no snapshot that it has, and takes none', () => {
  const stage = new Stage();
  stage.heartbeat(1, 4);
  stage.deliver('p1');
  stage.heartbeat(1, 4);
  stage.sent.length = 0;
  stage.order('p1', 3);
  assert.equal(stage.answers(), []);
  stage.say('p1', { type: 'needed', index: 30, term: 1, senders: [3] });
  stage.send('p3');
  assert.equal(stage.answers(), ['wanted', 'receiving', 'declined']);
});

test('a follower sends a snapshot to a member, and to no other server', () => {
  const stage = new Stage();
  stage.say('p9', { type: 'wanted', index: 3 });
  assert.equal(stage.answers(), []);
  stage.say('p3', { type: 'wanted', index: 3 });
  assert.equal(stage.answers(), ['offer']);
});

test('trap 10: a voter that only the outgoing half names takes a snapshot', () => {
  const stage = new Stage();
  stage.heartbeat(1, 4);
  const { voters, members } = base.configuration;
  const wanted = { voters: [1, 3], learners: [], reason: '' };
  stage.source.configuration = enterJoint(voters, wanted, members);
  stage.deliver('p1');
  assert.ok(stage.events.includes('log 2 opened at 20'));
});

test('a snapshot of another cluster is rejected', () => {
  const stage = new Stage();
  stage.heartbeat(1, 4);
  const { header, file } = stage.source;
  const offer = { type: 'offer' as const, transfer: 7, id: 1, estimatedBytes: file.length };
  const unknownPeer = { ...header, clusterId: 'cluster-2' };
  stage.order('p1', 1);
  stage.say('p1', { ...offer, header: unknownPeer });
  assert.is(stage.answers().at(-1), 'declined');
});

test('a snapshot of a newer machine ends the server, which says what to do', () => {
  const stage = new Stage();
  stage.heartbeat(1, 4);
  stage.source.version = machineVersions.newest + 1;
  stage.deliver('p1');
  assert.match(stage.fatals[0] ?? '', /version \d+ of the state machine.*install a newer version/);
  assert.equal(stage.answers(), ['wanted', 'receiving']);
});

test('meanwhile clients are sent to others, and then served again', () => {
  const stage = new Stage();
  const before = stage.replica;
  stage.heartbeat(1, 4);
  const codes: string[] = [];
  before.reads.barrier((error) => codes.push(error?.code ?? 'open'));
  stage.deliver('p1');
  before.requests.execute(new Uint8Array(1), (outcome) => {
    codes.push(outcome.ok ? 'done' : outcome.error.code);
  });
  assert.equal(codes, ['NOT_LEADER', 'NOT_LEADER']);
  assert.is(before.stopped?.code, 'NOT_LEADER');
  assert.is(stage.replica.stopped, null);
});

test('a server that is stopped meanwhile closes the log that it has just opened', async () => {
  const stage = new Stage();
  stage.heartbeat(1, 4);
  let isClosed = false;
  stage.meanwhile = () => {
    void stage.replica.stop().then(() => {
      isClosed = true;
    });
  };
  stage.deliver('p1');
  await new Promise((resolve) => setImmediate(resolve));
  assert.ok(isClosed);
  assert.equal(stage.events.slice(-3), ['installs', 'log 2 opened at 20', 'log 2 closed']);
});

test('a stop ends the installation of a large snapshot, and that is no failure', async () => {
  const stage = new Stage();
  stage.isLarge = true;
  stage.heartbeat(1, 4);
  let stopped: Promise<void> | undefined;
  stage.meanwhile = () => {
    stopped = stage.replica.stop();
  };
  stage.deliver('p1');
  assert.is(stage.events.at(-1), 'installs');
  await stopped;
  assert.equal([stage.events.at(-1), stage.fatals], ['installs', []]);
});

test('when the swap finds no space the member goes on as it was, and takes the next offer', () => {
  const stage = new Stage();
  stage.heartbeat(1, 4);
  stage.error = { code: 'ENOSPC', message: 'write manifest: ENOSPC' };
  stage.deliver('p1');
  assert.is(stage.replica.stopped, null);
  stage.heartbeat(1, 4);
  assert.is(stage.events.at(-1), 'has 3');
  stage.error = null;
  stage.deliver('p1', 8);
  stage.heartbeat(1, 4);
  assert.is(stage.events.at(-1), 'has 20');
  assert.equal(stage.fatals, []);
});

test('a log that cannot be opened any more ends the server', () => {
  const stage = new Stage();
  stage.heartbeat(1, 4);
  stage.error = { code: 'EIO', message: 'open: EIO' };
  stage.canOpen = false;
  stage.deliver('p1');
  assert.match(stage.fatals[0] ?? '', /cannot be installed: open: EIO/);
});

test('damage that an installation finds in the log leads to a repair', async () => {
  const stage = new Stage();
  stage.heartbeat(1, 4);
  stage.error = { code: 'DAMAGED', message: 'a checksum is wrong' };
  stage.canOpen = false;
  stage.deliver('p1');
  assert.equal([stage.events.at(-1), stage.fatals], ['repairs: a checksum is wrong', []]);
  assert.is(await Promise.race([stage.replica.stop(), 'still running']), undefined);
});

test.run();
