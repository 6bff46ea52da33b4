/**
 * ZooKeeper's command line gets the same commands for Quorate and for ZooKeeper, and must print the
 * same. Only zxids, times and session ids may differ.
 */

import * as assert from 'uvu/assert';
import { lightJava, RealZooKeeper, zooKeeperJar } from '../../support/zookeeper/real-zookeeper.ts';
import type { Check } from '../stage.ts';
import { runProgram } from '../suite.ts';

const commands = `create /a one; create /a again; create -s /a/n; create -e /a/e
  create -e -s /a/n x
  create /a/e/child; create -c /box; create -t 600000 /timed x; create /missing/child
  ls /a; ls -s /a; ls -R /a; get /a; get -s /a; get /box; stat /a/e; set /a two; set -s /a three
  set -v 0 /a four; getAllChildrenNumber /a; getEphemerals; getEphemerals /a/n; sync /a
  addauth digest ann:one; whoami; create /secret x auth::cdrwa; getAcl /secret; getAcl -s /a
  setAcl -R /box world:anyone:r; set /box x; setAcl /a ip:nonsense:r; setAcl -v 7 /a world:anyone:r
  setquota -N 5 /a; listquota /a; create /a/fifth; create /a/sixth; listquota /a; delquota /a
  addWatch /w; addWatch -m PERSISTENT /v; removewatches /v -a; removewatches /v -a; create /w
  delete /a; delete -v 5 /a/e; delete /a/e; deleteall /a; ls /; delete /zookeeper; quit`;

async function linesOf(address: string): Promise<readonly string[]> {
  const main = ['-cp', zooKeeperJar, 'org.apache.zookeeper.ZooKeeperMain', '-server', address];
  const input = `${commands.replace(/\s*[;\n]\s*/g, '\n')}\n`;
  const { output } = await runProgram(['java', ...lightJava, ...main], { input });
  const lines = output
    .replaceAll(address, 'SERVER')
    .replace(/(Zxid|time) = .*/g, '$1')
    .replace(/Owner = 0x[^0].*/g, 'Owner');
  // Events and errors are printed by another thread, or to another stream.
  return lines.split('\n').filter(Boolean).sort();
}

export const zkCli: Check = {
  needs: ['java', zooKeeperJar],
  run: async (stage) => {
    await using zooKeeper = await RealZooKeeper.start(stage.path('zookeeper'));
    const theirs = await linesOf(zooKeeper.address);
    assert.match(theirs.join(), 'Created /a/n0000000000');
    await stage.withoutLeader(async () => {
      const ours = await linesOf(stage.servers.running[0]?.address as string);
      const only = (a: readonly string[], b: readonly string[]) => a.filter((l) => !b.includes(l));
      assert.equal(
        ours,
        theirs,
        `Quorate: ${only(ours, theirs)}\nZooKeeper: ${only(theirs, ours)}`,
      );
    });
    return `it printed the same ${theirs.length} lines as with ZooKeeper`;
  },
};
