/**
 * The tests of others that sometimes fail without a fault of Quorate. An entry needs evidence: the
 * race in the source, or the same failure on etcd or ZooKeeper. Keep its message narrow.
 *
 * Lines are those of etcd 3.5.16 and Curator 5.7.1. "Forced" means that a copy of the test with the
 * named change has failed on ZooKeeper 3.8.0 with this message. Some messages could also come from
 * a fault of the server. Their entries say so: look closer if such a test fails often.
 */

import type { Flaky } from './verdict.ts';

/** The failure of one assertion of JUnit, at one of these lines of the test's file. */
function assertion(text: string, ...lines: readonly number[]): RegExp {
  const literal = RegExp.escape(text);
  const frame = `\\tat [\\w.]+\\(\\w+\\.java:(?:${lines.join('|')})\\)`;
  return new RegExp(`org\\.opentest4j\\.AssertionFailedError: ${literal}\\n${frame}`);
}

const clientv3: readonly Flaky[] = [
  {
    names: ['lease/TestLeasingDeleteRangeContendTxn', 'lease/TestLeaseDeleteRangeContendDel'],
    // One key differs. The server has it, and the earlier read had none or the same creation.
    message:
      /leasing_test\.go:1312: #\d: expected \[(key:"key\/\d" create_revision:\d+) .*\], got \[(?:\1 .*)?\]/,
    evidence: `Both tests run testLeasingDeleteRangeContend in leasing_test.go. Line 1294 cancels a
      loop of puts. The client then stops waiting for its last put, but the server may still apply
      it. If that happens between the two reads of that key (1303, 1307), they differ (1312).
      Both fail like this on etcd: https://github.com/etcd-io/etcd/issues/15352 and
      https://github.com/etcd-io/etcd/issues/9175. A later version has changed the test:
      https://github.com/etcd-io/etcd/pull/15425.`,
  },
];

const curator: readonly Flaky[] = [
  {
    names: ['TestLeaderLatch.testNoServerAtStart'],
    message: assertion('Elected too many times ==> expected: <0> but was: <1>', 1156),
    evidence: `The listener wakes the test (line 1136) before it counts the election (1137). The
      test may read the count in between, and finds 0 (1156). Forced by a pause after 1136.`,
  },
  {
    names: ['TestLeaderLatch.testResettingOfLeadershipAfterConcurrentLeadershipChange'],
    message: assertion(
      "expected: <TestEvent{eventType=GAINED_LEADERSHIP, id='id0'}> " +
        "but was: <TestEvent{eventType=LOST_LEADERSHIP, id='id1'}>",
      343,
    ),
    evidence: `Line 311 makes latch1 the next leader. Line 314 resets latch1 in another thread, and
      does not wait for its start. A reset first gives up the leadership (LeaderLatch.java, 490).
      If latch1 leads by then, that causes an event which line 343 does not expect. Forced by a
      pause before 315.`,
  },
  {
    names: ['TestRetryLoop.testRetryForeverWithSessionFailed'],
    message: assertion('Should failed with SessionExpiredException.', 172),
    evidence: `Line 163 marks the session as expired, only in the client. The thread for events then
      replaces that client (handleExpiredSession in ConnectionState.java). If it is faster than the
      test, line 164 gets the new client, whose create rightly succeeds, and line 172 is reached.
      Forced by a pause after 163.`,
  },
  {
    names: ['TestSharedCount.testDisconnectReconnectEventDoesNotFireValueWatcher'],
    message: assertion('expected: <2> but was: <1>', 375),
    evidence: `On a new connection, SharedValue.java wakes the test (line 77), and reads the value
      again (80). The answer always counts as a change (264). If it arrives before line 375 of the
      test, that finds two changes instead of one. Forced by a pause after 374. A watch that fires
      without a change could give the same message.`,
  },
  {
    names: [
      'testResetCausesLost',
      'testInjectedWatchedEvent',
      'testKillSession',
      'testReconnectWithoutExpiration',
      'testSessionExpirationFromTimeout',
      'testSessionExpirationFromTimeoutWithRestart',
    ].map((method) => `TestEnabledSessionExpiredState.${method}`),
    message: assertion('expected: <null> but was: <CONNECTED>', 85, 95, 115, 125, 139, 147),
    evidence: `The setup starts the client (line 61) before it adds the listener (70). If the client
      connects in between, the first line of each test waits in vain for that event.
      testKillSession has failed like this on ZooKeeper, unchanged. All six were forced by a pause
      after 61. A server that gives no session for 10 seconds would give the same message.`,
  },
  {
    names: ['TestCuratorCache.testUpdateWhenNotCachingData'],
    message: assertion('expected: <true> but was: <false>', 67),
    evidence: `Line 64 is meant to wait until the cache has /test/foo, but the event for /test ends
      the wait too (59). If line 66 changes the node before the cache first reads it, the cache
      reports no change, and line 67 waits in vain. Forced by holding up the thread for events
      before 63. A loop of these steps met the race in 42 of 5,671 runs on ZooKeeper, and in 35 of
      7,282 on Quorate. A lost event of a watch would give the same message.`,
  },
  {
    names: ['TestTreeCache.testKilledSession'],
    // The events that the test has not taken cause the suppressed failure.
    message:
      /\S+: TreeCacheEvent\{type=NODE_REMOVED, data=ChildData\{path='\/test\/me', .*\n.* ==> expected: <NODE_REMOVED> but was: <INITIALIZED>(?:\n\tat .*)+\(TestTreeCache\.java:411\)\n\tSuppressed: \S+ Expected no events, .*(?:\n\t\tat .*)+/,
    evidence: `Line 411 expects that the old session still exists when the new one has read the
      tree. But ZooKeeper's injectSessionExpiration (line 410) queues its event before it marks the
      client as closed. If the thread for events is faster, Curator closes a client that is alive,
      which ends the session at once. Forced by a pause between those two steps. A server that ends
      a session before its 2.5 seconds are over would give the same message.`,
  },
  {
    names: ['TestCuratorCacheConsistency.testConsistencyAfterSimulation'],
    // Not the test's last verdict, "Errors found", which any wrong answer would cause.
    message:
      /\S+: A client's error handler was called(?:\n\tat .*)+\nCaused by: \S+ Client: \d+ - Bad old value for change node: \S+(?:\n\tat .*)+/,
    evidence: `The test kills servers (line 226) while it deletes and creates nodes. A persistent
      watch does not report what its client has missed, so the cache reads all nodes again. A node
      that was deleted and created meanwhile may have new data and the same version. The cache
      stores it, but tells its listeners only of a new version (CuratorCacheImpl.java, 233 to 235).
      At the next change, the listener's old data differs from the cache's (line 95 of the test).
      Forced by using one node, and writing only through connected clients. A lost event for a
      deletion could give the same message.`,
  },
];

/** By the name of the suite in `make compat`. */
export const flakyTests = {
  clientv3,
  curator,
  kazoo: [],
  'npm-zookeeper': [],
  'python-etcd3': [],
  'python-etcd3gw': [],
} satisfies Record<string, readonly Flaky[]>;
