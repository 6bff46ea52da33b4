/**
 * `make demo`: three servers find each other, two more join; records are appended; two servers are
 * killed, the leader among them, with records on their way; they come back; a sixth stands by, and
 * takes the place of a voter that is killed; that one comes back with an empty directory. Tells
 * what happens as it happens, checks every claim, and ends with exit code 0 only if all of them
 * held.
 */

import type { ServerProcess, Servers, StartOptions } from '../support/process/servers.ts';
import { bootstrapTogether, flagsOfAll } from './assembling.ts';
import { returnWiped, swapDead } from './healing.ts';
import { play, type Scene } from './scene.ts';
import { counted } from './teller.ts';
import { differenceOf, electionAfter, ownRecords } from './witness.ts';
import { Writer } from './writer.ts';

const recordsPerStep = 1000;
/** Acknowledged before the servers are killed: the rest of the step is then still to come. */
const recordsBeforeKill = 300;

await play(180_000, async (scene) => {
  const { reporter } = scene;
  reporter.title('Quorate: a cluster that assembles itself, loses servers, and heals');
  const servers = scene.servers(flagsOfAll());
  const options = await bootstrapTogether(scene, servers);
  await growToFive(scene, servers, options);
  const writer = new Writer(await servers.client());
  const story = { servers, writer, options };
  await write(scene, writer);
  const killed = await killTwo(scene, servers, writer);
  await restart(scene, story, killed);
  await addSixth(scene, story);
  const dead = await swapDead(scene, story);
  await returnWiped(scene, story, dead);
  await compare(scene, servers, writer);
  reporter.summary();
});

/** What most steps work with. */
interface Story {
  readonly servers: Servers;
  readonly writer: Writer;
  /** What every server is started with. */
  readonly options: StartOptions;
}

async function growToFive({ reporter }: Scene, servers: Servers, options: StartOptions) {
  reporter.step('Two more are started, by the same command');
  for (const name of ['server4', 'server5']) {
    const server = await servers.add(name, options);
    const { memberId } = await server.says('joined the cluster');
    reporter.say(`${name} found the cluster and joined it, as member ${memberId}`);
  }
  const { leader, term, faultTolerance } = await servers.untilVoters(5);
  reporter.say(`all five vote; ${leader?.name} leads in term ${term}`);
  const claim = 'two more joined: five voters, of which any two may fail';
  reporter.check(claim, faultTolerance === 2, `fault tolerance ${faultTolerance}`);
}

async function write({ reporter }: Scene, writer: Writer): Promise<void> {
  reporter.step(`${counted(recordsPerStep)} records are appended`);
  const begunAt = performance.now();
  await writer.append(recordsPerStep);
  const millis = Math.round(performance.now() - begunAt);
  const index = writer.index;
  reporter.say(`acknowledged in ${millis} ms: each is on the disks of at least three servers`);
  reporter.say(`record ${counted(recordsPerStep)} is entry ${index} of the log that all share`);
}

async function killTwo(
  { reporter }: Scene,
  servers: Servers,
  writer: Writer,
): Promise<readonly ServerProcess[]> {
  reporter.step('Two servers are killed, the leader among them, while records are on their way');
  const leader = await servers.leader();
  const other = servers.all.find((server) => server !== leader) as ServerProcess;
  let killedAtMillis = 0;
  let firstAfter: { readonly millis: number; readonly term: number } | null = null;
  let termBefore = 0;
  await writer.append(recordsPerStep, ({ seq, term }) => {
    if (seq === recordsPerStep + recordsBeforeKill) {
      termBefore = term;
      killedAtMillis = Date.now();
      leader.signal('SIGKILL');
      other.signal('SIGKILL');
      reporter.say(`kill -9 of ${leader.name}, the leader, and of ${other.name}`);
    } else if (killedAtMillis > 0 && term > termBefore) {
      firstAfter ??= { millis: Date.now() - killedAtMillis, term };
    }
  });
  await Promise.all([leader.exit(), other.exit()]);
  const election = await electionAfter(servers, killedAtMillis);
  const electedMillis = election.atMillis - killedAtMillis;
  const { millis, term } = firstAfter ?? { millis: Number.NaN, term: termBefore };
  reporter.say(`${electedMillis} ms after the kill: ${election.server.name} is elected`);
  reporter.say(`${millis} ms after the kill: the next record is acknowledged, in term ${term}`);
  reporter.say(`all ${counted(recordsPerStep)} records of this step are acknowledged`);
  const claim = `the three left elected a leader, and writes went on ${millis} ms after the kill`;
  reporter.check(claim, term > termBefore, `term ${term} after term ${termBefore}`);
  const acknowledged = writer.records.length;
  reporter.check(
    'no append failed',
    acknowledged === 2 * recordsPerStep,
    `${acknowledged} records`,
  );
  return [leader, other];
}

async function restart(
  { reporter }: Scene,
  { servers, writer, options }: Story,
  killed: readonly ServerProcess[],
): Promise<void> {
  reporter.step('The killed servers come back, on the directories they left');
  await Promise.all(killed.map((server) => servers.start(server, options)));
  reporter.say(`${killed.map(({ name }) => name).join(' and ')} run again`);
  for (const server of killed) {
    const found = await ownRecords(server, writer.index);
    const difference = differenceOf(found, writer.records);
    reporter.say(`${server.name} has read its own log and fetched what it missed`);
    const claim = `${server.name}, killed and started again, has ${counted(found.length)} records`;
    reporter.check(claim, difference === null, `${difference}`);
  }
}

async function addSixth({ reporter }: Scene, { servers, writer, options }: Story) {
  reporter.step('A sixth server joins, while records are appended');
  const [sixth] = await Promise.all([
    servers.add('server6', options),
    writer.append(recordsPerStep),
  ]);
  const status = await servers.until('server6 is a standby', ({ members }) =>
    members.some(({ name, role }) => name === sixth.name && role === 'standby'),
  );
  const voters = status.members.filter(({ role }) => role === 'voter').length;
  reporter.say(
    'server6 has the whole log; it stands by without a vote: the number of voters is kept odd',
  );
  const claim = 'the sixth server is a standby beside five voters';
  reporter.check(claim, voters === 5, `${voters} voters`);
}

async function compare({ reporter }: Scene, servers: Servers, writer: Writer): Promise<void> {
  reporter.step('The records of all six servers are compared');
  const differences: string[] = [];
  for (const server of servers.all) {
    const found = await ownRecords(server, writer.index);
    const difference = differenceOf(found, writer.records);
    if (difference !== null) differences.push(`${server.name}: ${difference}`);
    reporter.say(`${server.name} itself holds ${counted(found.length)} records`);
  }
  const total = counted(writer.records.length);
  const claim = `all six servers hold the same ${total} records, each once, in order`;
  reporter.check(claim, differences.length === 0, differences.join('; '));
}
