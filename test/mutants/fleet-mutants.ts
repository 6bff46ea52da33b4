/**
 * Mutants of what fleets use: one owner of a shard, equal states, each command once, and true
 * events of members.
 */

import type { Mutant } from './mutant.ts';

const killer = { file: 'sim/scenarios/fleet-worlds.long.test.ts', test: 'shards have one owner' };

const hardNetworks = { file: 'sim/scenarios/hard-networks.long.test.ts', test: 'generated worlds' };

export const fleetMutants: readonly Mutant[] = [
  {
    name: 'shard-freed-under-its-handler',
    file: 'src/addons/shards/shard-run.ts',
    from: 'await waitAtMost(clock, stopMillis, working);',
    to: 'hasReturned = true;',
    killer,
    why: 'the next owner of a shard starts while the former one still works on it',
  },
  {
    name: 'repeated-batch-applied-again',
    file: 'src/addons/machines/ledger.ts',
    from: 'last.number > batch || offset < last.outcomes.length',
    to: 'last.number > batch',
    killer,
    why: 'a command that is sent again after a failure is applied twice',
  },
  {
    name: 'record-after-a-snapshot-skipped',
    file: 'src/addons/machines/replicated-state.ts',
    from: 'from: head.seq + 1,',
    to: 'from: head.seq + (head.seq > 0 ? 2 : 1),',
    killer,
    why: 'a participant that has loaded a snapshot lacks a command',
  },
  {
    name: 'trimmed-snapshot-published',
    file: 'src/addons/machines/snapshots.ts',
    from: "key: 'head', expectSeq: { lastOfKey: at }",
    to: "key: 'head'",
    killer: { file: 'unit/addons/machines/machine.test.ts', test: 'of two snapshots that begin' },
    why: 'of two snapshots that are saved at once, the one without its pieces replaces the log',
  },
  {
    name: 'changed-past-accepted',
    file: 'src/addons/machines/checks.ts',
    from: 'if (lead > 0) return;',
    to: 'if (lead >= 0) return;',
    killer: {
      file: 'unit/addons/machines/machine.test.ts',
      test: 'a program that changes the past',
    },
    why: 'a new release computes another state from the old commands, and nobody is told',
  },
  {
    name: 'members-beyond-the-neighbours-unwatched',
    file: 'src/core/replica/links/probe-topology.ts',
    from: 'running.difference(reached)',
    to: 'running.difference(running)',
    killer: { file: 'sim/scenarios/member-events.long.test.ts', test: 'each side of a partition' },
    why: 'a program in a minority believes for ever that members are alive',
  },
  {
    name: 'death-report-shown-at-once',
    file: 'src/core/cluster/gossip/roster.ts',
    from: " || (update === 'dead' && was === 'alive')",
    to: " || (update === 'dead' && was === 'left')",
    killer: { file: 'sim/scenarios/member-events.long.test.ts', test: 'each side of a partition' },
    why: 'a server that returns from a partition makes all programs see healthy members fail',
  },
  {
    name: 'copy-of-a-message-handled',
    file: 'src/service/client/fleet/deliveries.ts',
    from: 'if (!this.#isNew(name, id)) return;',
    to: '',
    killer: { file: 'sim/scenarios/programs.long.test.ts', test: 'a rolling restart' },
    why: 'a program that moves to another server handles a message twice',
  },
  {
    name: 'program-stays-at-a-cut-off-server',
    file: 'src/service/client/connection/server-choice.ts',
    from: "return this.lacksMajority ? 'led' : null;",
    to: 'return null;',
    killer: hardNetworks,
    why: 'nobody reaches a program for as long as its server is cut off, although a majority works',
  },
  {
    name: 'busy-line-dead-for-its-program',
    file: 'src/service/client/connection/progress.ts',
    from: 'silentMillis: Math.min(callMillis, this.silentMillis),',
    to: 'silentMillis: callMillis,',
    killer: { ...hardNetworks, test: 'a slow network alone' },
    why: 'a program leaves its server in the middle of each large message on a slow network',
  },
  {
    name: 'busy-line-dead-for-its-server',
    file: 'src/service/serving/messages/attachment.ts',
    from: 'if (receivedBytes > this.#receivedBytes) this.heard();',
    to: '',
    killer: { ...hardNetworks, test: 'a slow network alone' },
    why: 'a program that sends a large message on a slow network counts as failed',
  },
  {
    name: 'move-ends-on-a-line-that-is-gone',
    file: 'src/service/client/fleet/move.ts',
    from: "name === 'draining' ? currentLost(alone)",
    to: "name === 'draining' ? currentLost({ ...state, stage: { name, current } as never })",
    killer: hardNetworks,
    why: 'a timer of the library throws when all servers fall silent during a move',
  },
  {
    name: 'flood-never-pauses',
    file: 'src/service/serving/messages/outbox.ts',
    from: 'if (this.#waitingBytes >= floodBytes) this.#brake.sent();',
    to: '',
    killer: {
      file: 'unit/service/serving/messages/streams.test.ts',
      test: 'a flood pauses after slow',
    },
    why: 'a flood on a busy machine delays all writes, until leases expire',
  },
  {
    name: 'hole-in-a-stream-not-reported',
    file: 'src/service/serving/messages/inbox.ts',
    from: "this.#ready.push([source, 'gap']);",
    to: '',
    killer: { file: 'sim/scenarios/programs.long.test.ts', test: 'under faults' },
    why: 'a broadcast is lost with a link, and its receiver keeps a stale cache',
  },
  {
    name: 'programs-of-a-lost-server-stay',
    file: 'src/service/serving/messages/exchange.ts',
    from: "if (is?.health !== 'unknown') directory.serverLost(peer);",
    to: '',
    killer: { file: 'sim/scenarios/programs.long.test.ts', test: 'dies with its server' },
    why: 'a program that has died with its server is listed as alive for ever',
  },
  {
    name: 'large-event-only-for-own-clients',
    file: 'src/addons/socket-io/link.ts',
    from: '    assertFits(note);\n',
    to: '',
    killer: { file: 'integration/fleet/socket-io-members.long.test.ts', test: 'or emit throws' },
    why: 'a large event reaches only the clients of the program that emits it',
  },
  {
    name: 'member-without-an-adapter-asked',
    file: 'src/addons/socket-io/peers.ts',
    from: 'runs, tags[this.#tag] === version)',
    to: 'runs, true)',
    killer: { file: 'integration/fleet/socket-io-members.long.test.ts', test: 'do not wait for' },
    why: 'a busy program of another application makes acknowledgements time out',
  },
  {
    name: 'programs-of-two-users-in-one-message',
    file: 'src/service/serving/messages/program-notices.ts',
    from: 'if (hasOtherUser || batch',
    to: 'if (batch',
    killer: { file: 'integration/access/topics.long.test.ts', test: 'have the user that' },
    why: 'other servers show a program with the user of another',
  },
  {
    name: 'programs-shown-to-any-user',
    file: 'src/service/api/auth/program-access.ts',
    from: 'feed.take(programsDenial(principal) === null)',
    to: 'feed.take(true)',
    killer: { file: 'integration/access/topics.long.test.ts', test: 'neither joins nor sees' },
    why: 'a user without any permission reads the tags of all programs',
  },
  {
    name: 'program-stays-without-any-topic',
    file: 'src/service/api/quorate/methods/join.ts',
    from: 'if (denial === null) return program.setUser(',
    to: 'if (loginError === null) return program.setUser(',
    killer: { file: 'integration/access/topics.long.test.ts', test: 'neither joins nor sees' },
    why: 'a program stays a member after its user has lost all permissions',
  },
];
