/**
 * The lease manager: when it tells the log how late it is, and what it says. Around it a small
 * cluster: servers with clocks of their own, each with the machine's leases, and one log that they
 * apply sooner or later.
 */

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { Rng } from '../../../../../src/core/base/rng.ts';
import { noMember } from '../../../../../src/core/raft/types.ts';
import type { CommandOutcome } from '../../../../../src/service/serving/api.ts';
import { LeaseManager } from '../../../../../src/service/serving/leases/lease-manager.ts';
import { decodeCommand } from '../../../../../src/service/state/commands/command-codec.ts';
import type { Reply } from '../../../../../src/service/state/commands/commands.ts';
import type { LeaseCommand } from '../../../../../src/service/state/commands/lease-commands.ts';
import { Leases } from '../../../../../src/service/state/leases/leases.ts';
import { MachineParts } from '../../../../../src/service/state/machine.ts';
import { FakeClock } from '../../../../support/fake-clock.ts';
import { entry } from '../../../core/raft/lone-core.ts';

const noKeys = new MachineParts().store;

const electionMillis = 600;

type LogEntry = { readonly term: number; readonly command: LeaseCommand | null };

/** One server: it applies the entries of `log` when it is told to. */
class Server {
  readonly clock = new FakeClock();
  leases = new Leases({
    store: noKeys,
    streams: { addTimeCheckpoint: () => {} },
    groups: { heldCount: () => 0, release: () => {} },
    znodes: { release: () => {}, ephemeralLoadOf: () => 0 },
    timed: [],
  });
  /** When the streams need a reading. */
  checkpointDueMillis: number | null = null;
  leaseManager: LeaseManager;
  applied = 0;
  /** `lastIndex` is beyond `applied` while entries wait for their commit. */
  readonly core = { lastIndex: 0, electionTimeoutTicks: electionMillis / 10 };
  readonly alarm = { blocksWrites: false };
  /** What it wants in the log. */
  readonly asked: {
    readonly command: LeaseCommand;
    /** @param reply @default it is rejected */
    readonly answer: (reply?: Reply) => void;
  }[] = [];

  constructor() {
    this.leaseManager = this.#newLeaseManager();
  }

  /** It forgets all but its machine. */
  restart(): void {
    this.asked.length = 0;
    this.leaseManager = this.#newLeaseManager();
  }

  lead(term: number): void {
    this.leaseManager.roleChanged(true, term, 1);
  }

  /** @param leader `noMember`: it knows none */
  follow(term: number, leader = 2): void {
    this.leaseManager.roleChanged(false, term, leader);
  }

  apply(log: readonly LogEntry[], upTo = log.length): void {
    for (; this.applied < upTo; this.applied++) {
      const { term, command } = log[this.applied] as LogEntry;
      const index = this.applied + 1;
      const meta = { index, term, timeMillis: 0 };
      const reply = command === null ? null : this.leases.apply(meta, command);
      this.leaseManager.applied(entry(index, term, command === null ? undefined : 'x'), reply);
    }
  }

  /** Ticks of 10 ms. */
  pass(millis: number): void {
    for (let i = 0; i < millis; i += 10) {
      this.clock.pass(10);
      this.leaseManager.ticked();
    }
  }

  /** Puts into the log what was asked, and hears the answers. */
  commit(log: LogEntry[], term: number): number {
    const asked = this.asked.splice(0);
    for (const { command } of asked) log.push({ term, command });
    this.apply(log);
    for (const { answer } of asked) answer();
    return asked.length;
  }

  #newLeaseManager(): LeaseManager {
    return new LeaseManager(
      { tickMillis: 10, raft: { idlePauseTicks: 0 } },
      {
        clock: this.clock,
        core: this.core,
        alarm: this.alarm,
        machine: this,
        requests: {
          executeHere: (bytes: Uint8Array, answer: (outcome: CommandOutcome) => void) => {
            const command = decodeCommand(bytes) as LeaseCommand;
            const error = { code: 'LEADER_CHANGED', message: '' } as const;
            this.asked.push({
              command,
              answer: (value) =>
                answer(
                  value ? { ok: true, value, entry: { index: 1, term: 1 } } : { ok: false, error },
                ),
            });
          },
        },
      },
    );
  }
}

const remaining = ({ leaseManager }: Server): number | null =>
  leaseManager.status(7, false)?.remainingMillis ?? null;

const grant = (lease: number, ttlMillis = 10_000): LeaseCommand => {
  return { op: 'grantLease', tag: null, lease, ttlMillis };
};

/** A server that leads in term 1, with these leases, since half a second. */
function leading(...commands: LeaseCommand[]): {
  readonly server: Server;
  readonly log: LogEntry[];
} {
  const server = new Server();
  const log: LogEntry[] = [{ term: 1, command: null }];
  server.lead(1);
  server.apply(log);
  server.pass(500);
  for (const command of commands) log.push({ term: 1, command });
  server.apply(log);
  return { server, log };
}

/** The same, with a lease that has just begun to count. */
function running(command = grant(7)): ReturnType<typeof leading> {
  const { server, log } = leading(command);
  server.pass(10);
  server.commit(log, 1);
  return { server, log };
}

/** Makes a server the leader, and commits its first entry and its first checkpoint. */
function elect(server: Server, log: LogEntry[], term: number): void {
  server.lead(term);
  log.push({ term, command: null });
  server.apply(log);
  server.pass(10);
  server.commit(log, term);
}

test('without leases nothing is said', () => {
  const { server } = leading();
  server.pass(100_000);
  assert.is(server.asked.length, 0);
});

test('a lease begins to live within a quarter of a second, and ends when its time is over', () => {
  const { server, log } = leading(grant(7));
  server.pass(10);
  assert.is(server.commit(log, 1), 1, 'the last reading is long ago: the next comes at once');
  assert.is(remaining(server), 10_000);
  let timeCheckpoints = 0;
  let millis = 0;
  for (; server.leases.size > 0; millis += 10) {
    server.pass(10);
    timeCheckpoints += server.commit(log, 1);
  }
  assert.ok(millis > 10_000 && millis <= 10_020, `${millis} ms`);
  assert.ok(
    timeCheckpoints <= 21,
    `${timeCheckpoints} readings, two a second at most and the last`,
  );
  assert.is(remaining(server), null);
});

test('thousands that end together do not wait for a tick each thousand', () => {
  const { server, log } = leading(...Array.from({ length: 2500 }, (_, i) => grant(i + 1)));
  while (server.leases.size === 2500) {
    server.pass(10);
    server.commit(log, 1);
  }
  server.pass(10);
  const sizes: number[] = [];
  for (let one = server.asked.shift(); one !== undefined; one = server.asked.shift()) {
    log.push({ term: 1, command: one.command });
    server.apply(log);
    sizes.push(server.leases.size);
    one.answer({ kind: 'leasesExpired', leases: 1000, leaseMillis: 0, index: 1, term: 1 });
  }
  assert.equal(sizes, [500, 0]);
});

test('keepalives without end cost four readings a second', () => {
  const { server, log } = leading(grant(7));
  let timeCheckpoints = 0;
  for (let i = 0; i < 1000; i++) {
    log.push({ term: 1, command: { op: 'renewLeases', leases: [7] } });
    server.apply(log);
    server.pass(10);
    timeCheckpoints += server.commit(log, 1);
  }
  assert.ok(timeCheckpoints >= 36 && timeCheckpoints <= 41, `${timeCheckpoints} in 10 s`);
});

test('a long life is read ten times or so on its way down to a tenth', () => {
  const { server, log } = leading(grant(7, 86_400_000));
  let timeCheckpoints = 0;
  for (let i = 0; i < 77_760; i++) {
    // What it says does not depend on how often it is asked, if that is once a second.
    server.clock.pass(1000);
    server.leaseManager.ticked();
    timeCheckpoints += server.commit(log, 1);
  }
  assert.ok(
    timeCheckpoints >= 20 && timeCheckpoints <= 80,
    `${timeCheckpoints} in nine tenths of a day`,
  );
});

test('a monotonic clock that jumps ends no lease', () => {
  const { server, log } = leading(grant(7));
  server.pass(10);
  server.commit(log, 1);
  server.clock.pass(86_400_000);
  server.pass(10);
  server.commit(log, 1);
  assert.is(remaining(server), 9000, 'a second counts at most');
  server.clock.pass(86_400_000);
  assert.is(remaining(server), 8000, 'also when a client asks first');
});

test('a reading that streams need is written without leases, and once', () => {
  const { server, log } = leading();
  const { uptimeMillis } = server.leases.time;
  server.checkpointDueMillis = uptimeMillis + 60_000;
  server.pass(59_000);
  assert.is(server.asked.length, 0);
  server.pass(1000);
  assert.is(server.asked.length, 1);
  server.pass(1000);
  server.checkpointDueMillis = null;
  assert.is(server.commit(log, 1), 1);
  assert.ok(server.leases.time.uptimeMillis >= uptimeMillis + 60_000);
  server.pass(60_000);
  assert.is(server.asked.length, 0);
});

test('one reading at a time; what came to nothing is said again, with the time of then', () => {
  const { server } = leading(grant(7));
  server.pass(1000);
  assert.is(server.asked.length, 1);
  const [first] = server.asked.splice(0);
  first?.answer();
  server.pass(10);
  const [second] = server.asked;
  const millisOf = (one: typeof first): number =>
    one?.command.op === 'expireLeases' ? one.command.leaseMillis : Number.NaN;
  assert.is(millisOf(second), millisOf(first) + 1000);
});

test('a new leader says nothing before it has applied all', () => {
  const { log } = running();
  const next = new Server();
  next.apply(log);
  next.lead(2);
  next.pass(60_000);
  assert.is(next.asked.length, 0, 'its own first entry is not applied');
  elect(next, log, 2);
  assert.is(remaining(next), 10_000);
});

test('the time without a leader counts for ages, and not for leases', () => {
  const { server, log } = running();
  const follower = new Server();
  follower.follow(1);
  follower.apply(log);
  const before = server.leases.time;
  // The leader has lost its majority, and resigns late. The follower notices that even later.
  follower.pass(2 * electionMillis);
  follower.follow(1, noMember);
  follower.pass(60_000);
  elect(follower, log, 2);
  assert.is(remaining(follower), 10_000);
  assert.is(follower.leases.time.uptimeMillis - before.uptimeMillis, 61_210);
});

test('an outage is dated back once, however many terms it has', () => {
  const { log } = running(grant(7, 100_000));
  const follower = new Server();
  follower.follow(1);
  follower.apply(log);
  follower.pass(9010);
  for (let term = 2; term < 9; term++) follower.follow(term, noMember);
  assert.is(remaining(follower), 91_000 + 2 * electionMillis);
});

test('lease time stops when entries have waited for an election timeout', () => {
  const { server, log } = running();
  server.core.lastIndex = log.length + 1;
  server.pass(60_000);
  assert.is(remaining(server), 10_000 - electionMillis - 20, 'and a tick at each end');
});

test('lease time stops while disks are full', () => {
  const { server } = running();
  server.alarm.blocksWrites = true;
  server.pass(60_000);
  assert.is(remaining(server), 10_000 - 10);
});

test('a lease ends on disks that take seconds for each commit', () => {
  const { server, log } = running();
  for (let commits = 0; server.leases.size > 0; commits++) {
    assert.ok(commits < 40, 'the lease is still there');
    log.push({ term: 1, command: null });
    server.core.lastIndex = log.length;
    server.pass(3000);
    server.commit(log, 1);
  }
});

for (const [outageMillis, graceMillis] of [
  [0, 500],
  [2000, 2010],
  [60_000, 5000],
] as const) {
  test(`after an outage of ${outageMillis} ms, an owner has ${graceMillis} ms to renew`, () => {
    const { server, log } = running();
    // Up to the last checkpoint before the end of the lease.
    while (server.leases.untilNextEnd(server.leases.time) > 500) {
      server.pass(10);
      server.commit(log, 1);
    }
    server.follow(1, noMember);
    server.pass(outageMillis);
    elect(server, log, 2);
    assert.is(remaining(server), graceMillis);
  });
}

test('a lease ends although each leader restarts after a few ticks', () => {
  const { server, log } = running();
  let ledMillis = 0;
  for (let term = 2; server.leases.size > 0; term++) {
    assert.ok(ledMillis <= 2 * (10_000 + 5000), 'the lease is still there');
    server.restart();
    elect(server, log, term);
    for (let ticks = 0; ticks < 7; ticks++, ledMillis += 10) {
      server.pass(10);
      server.commit(log, term);
    }
  }
});

test('who does not lead any more says nothing', () => {
  const { server } = leading(grant(7));
  server.follow(2);
  server.pass(60_000);
  assert.is(server.asked.length, 0);
});

test('a follower counts on from what it heard, so the next leader loses next to nothing', () => {
  const { server, log } = leading(grant(7));
  const follower = new Server();
  server.pass(10);
  server.commit(log, 1);
  follower.clock.pass(30);
  follower.follow(1);
  follower.apply(log);
  follower.leaseManager.ticked();
  follower.pass(9000);
  assert.is(remaining(follower), 1000);
  follower.restart();
  assert.is(remaining(follower), 10_000, 'what a restarted one does not know');
});

/** Three servers, leaders that change, clocks that have nothing to do with each other, entries that
 * come late. True time is `now`. */
class World {
  readonly rng: Rng;
  readonly servers = [new Server(), new Server(), new Server()];
  readonly log: LogEntry[] = [];
  /** When each lease was last asked to be renewed, true time, and in which term. */
  readonly renewed = new Map<number, { readonly millis: number; readonly term: number }>();
  leader = this.servers[0] as Server;
  term = 0;
  now = 0;
  ends = 0;
  endsOverThreeChanges = 0;

  constructor(seed: number) {
    this.rng = new Rng(seed);
    for (const server of this.servers) server.pass(this.rng.below(20_000));
    this.lead();
  }

  lead(): void {
    this.term += 1;
    this.leader = this.servers[this.rng.below(3)] as Server;
    for (const server of this.servers) {
      if (server === this.leader) server.lead(this.term);
      else server.follow(this.term);
    }
    this.log.push({ term: this.term, command: null });
  }

  step(): void {
    const { rng, servers, log } = this;
    this.now += 10;
    for (const server of servers) server.pass(10);
    if (rng.below(150) === 0) this.lead();
    if (rng.below(100) === 0) this.renew(1 + rng.below(5));
    this.leader.commit(log, this.term);
    for (const server of servers) if (rng.below(3) === 0) server.apply(log);
  }

  renew(lease: number): void {
    const isThere = this.renewed.has(lease);
    const command = isThere
      ? ({ op: 'renewLeases', leases: [lease] } as const)
      : grant(lease, 3000);
    this.log.push({ term: this.term, command });
    // Anyone who asked, did so up to 30 ms ago.
    this.renewed.set(lease, { millis: this.now - this.rng.below(30), term: this.term });
  }

  validate(name: string): void {
    for (const [lease, { millis, term }] of this.renewed) {
      const overMillis = this.now - millis - 3000;
      if (this.leader.leases.exists(lease)) {
        // Nobody knows whether a lost leader could still commit after its last checkpoint.
        const lateMillis = overMillis - (this.term - term) * 500;
        assert.ok(lateMillis <= 1000, `${name} ${lease} lives ${lateMillis} ms too long`);
        continue;
      }
      assert.ok(overMillis >= 0, `${name} ${lease} ended ${-overMillis} ms too early`);
      this.renewed.delete(lease);
      this.ends += 1;
      if (this.term - term >= 3) this.endsOverThreeChanges += 1;
    }
  }
}

test('trap 35: no lease ends before its time, the leader, nor long after it', () => {
  let ends = 0;
  let overThree = 0;
  for (let seed = 1; seed <= 200; seed++) {
    const world = new World(seed);
    while (world.now < 60_000) {
      world.step();
      world.validate(`seed ${seed}: lease`);
    }
    ends += world.ends;
    overThree += world.endsOverThreeChanges;
  }
  assert.ok(ends > 1000 && overThree > 100, `${ends} ended, ${overThree} over three changes`);
});

test.run();
