/**
 * What a server with an empty data directory does, by what the servers on its network answer.
 */

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import {
  decisiveAnswer,
  type FoundCluster,
  firstStep,
  type Survey,
} from '../../../../src/cluster/bootstrap/rules/first-start.ts';
import type {
  ClusterRelation,
  StartupState,
} from '../../../../src/transport/messages/discovery-answers.ts';

function clusterOf(text: string): FoundCluster {
  const [clusterId = '', relation] = text.split(':');
  return { clusterId, server: 's', address: 's:1', relation: relation as ClusterRelation };
}

/** The survey of server `m` with key `5`, from `cluster:relation`, `name/key=state` and
 * `silent`. */
function surveyOf(text: string): Survey {
  const parts = text.split(' ');
  const others = parts
    .filter((part) => part.includes('='))
    .map((part) => {
      const [name = '', peerId = '', state] = part.split(/[/=]/);
      return { name, peerId, state: state as StartupState };
    });
  const clusters = parts.filter((part) => part.includes(':')).map(clusterOf);
  return {
    self: { name: 'm', peerId: '5' },
    clusters,
    others,
    isIncomplete: parts.includes('silent'),
  };
}

const rows: readonly (readonly [why: string, survey: string, step: string])[] = [
  ['nobody is there', '', 'create'],
  ['one cluster has no server of its name', 'own:nameFree', 'join own'],
  ['neighbours have a server of its name', 'ann:nameTaken bob:nameTaken', 'create'],
  ['it was not meant to search', 'ann:unrelated', 'create'],
  ['two clusters have room for it', 'ann:nameFree bob:nameFree', 'ask ann bob'],
  ['one of two clusters has room for it', 'ann:nameTaken bob:nameFree', 'ask ann bob'],
  ['one cluster lists its peer', 'ann:unrelated own:listsPeer', 'join own'],
  ['two clusters list its peers', 'old:listsPeer own:listsPeer', 'ask old own'],
  ['one cluster misses it here', 'own:missedHere', 'join own'],
  ['being missed comes first', 'ann:nameFree own:missedHere a/1=creating silent', 'join own'],
  ['a neighbour misses one of its name too', 'ann:missedElsewhere own:missedHere', 'join own'],
  ['missed at another address', 'own:missedElsewhere', 'ask own'],
  ['missed at another address, beside neighbours', 'ann:nameFree own:missedElsewhere', 'ask own'],
  ['two clusters miss it here', 'own:missedHere old:missedHere', 'ask own old'],
  ['two clusters miss it elsewhere', 'own:missedElsewhere old:missedElsewhere', 'ask own old'],
  ['a server has not answered yet', 'silent', 'lookAgain'],
  ['a silent server may be in a second cluster', 'own:nameFree silent', 'lookAgain'],
  ['a server with an earlier name searches', 'a/9=searching', 'lookAgain'],
  ['a server with a later name searches', 'z/1=searching', 'create'],
  ['a server with a later name is creating a cluster', 'z/9=creating', 'lookAgain'],
  ['earlier servers will create none', 'a/1=waiting b/2=joining', 'create'],
  ['it need not wait for others to join', 'own:nameFree a/1=searching', 'join own'],
  ['a server of its name has a lower key', 'own:nameFree m/1=searching', 'lookAgain'],
  ['a server of its name has a higher key', 'own:nameFree m/9=searching', 'join own'],
];

for (const [why, survey, wanted] of rows) {
  test(`${why}: ${wanted}`, () => {
    const step = firstStep(surveyOf(survey));
    const clusters =
      step.kind === 'join' ? [step.cluster] : step.kind === 'ask' ? step.clusters : [];
    assert.is([step.kind, ...clusters.map(({ clusterId }) => clusterId)].join(' '), wanted);
  });
}

test('if members disagree, the answer that keeps a server from a wrong cluster counts', () => {
  const pairs = [
    ['missedHere', 'missedElsewhere'],
    ['missedElsewhere', 'nameTaken'],
    ['nameTaken', 'nameFree'],
    ['listsPeer', 'unrelated'],
  ];
  for (const pair of pairs) {
    const [strong, weak] = pair.map((one) => clusterOf(`c:${one}`)) as [FoundCluster, FoundCluster];
    assert.is(decisiveAnswer(strong, weak), strong);
    assert.is(decisiveAnswer(weak, strong), strong);
  }
});

test.run();
