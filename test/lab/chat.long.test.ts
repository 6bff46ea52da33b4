/**
 * The example docs/examples/chat.mjs, with the same command on three hosts. They find each other by
 * mDNS.
 */

// time limit: 240 s

import { randomBytes } from 'node:crypto';
import * as fs from 'node:fs';
import { resolve } from 'node:path';
import * as assert from 'uvu/assert';
import type { ClusterStatus } from '../../src/index.ts';
import { testWith, tool } from '../requirements.ts';
import { eventually } from '../support/process/eventually.ts';
import { Running } from '../support/process/running.ts';
import { within } from '../support/process/servers.ts';
import { inLab, type Lab } from './lab.ts';
import { labRequirements } from './lab-requirements.ts';
import { plainEnvironment } from './lab-server.ts';

const test = testWith(...labRequirements, tool('curl', 'system'));
const example = resolve('docs/examples/chat.mjs');

function start(lab: Lab, host: number): Running {
  const { data, home } = lab.server(host);
  fs.mkdirSync(data);
  const environment = { ...plainEnvironment(home), QUORATE_SECRET_FILE: `${lab.directory}/key` };
  return new Running(lab.network.command(host, [process.execPath, example]), data, environment);
}

function curl(lab: Lab, host: number, room: string, ...words: readonly string[]): Running {
  const url = `http://${lab.network.address(host)}:8080/${room}`;
  const all = ['curl', '--silent', '--no-buffer', '--noproxy', '*', ...words, url];
  return new Running(lab.network.command(lab.clientHost, all), '.', process.env);
}

/** Speaks in a room. While the room moves the answer is an error, and a user tries again. */
async function say(lab: Lab, host: number, room: string, words: string) {
  let answer: RegExpExecArray | null = null;
  await eventually(`${room} has an owner`, async () => {
    const command = curl(lab, host, room, '--data', words);
    await command.ended;
    answer = /^(\d+) .* \(by (\S+)\)\n$/.exec(command.out);
    return answer !== null;
  });
  const [line = '', number, owner] = answer ?? [];
  return { line, number: Number(number), owner };
}

test('the example has at most 80 lines', () => {
  assert.ok(fs.readFileSync(example, 'utf8').trimEnd().split('\n').length <= 80);
});

test(
  'rooms have one owner, lines reach all hosts, and one host reports, also after kill -9',
  inLab(3, async (lab) => {
    fs.writeFileSync(`${lab.directory}/key`, randomBytes(32).toString('hex'), { mode: 0o600 });
    const programs = [1, 2, 3].map((host) => start(lab, host));
    await Promise.all(programs.map((one) => one.says('serves http')));
    const names = programs.map(({ out }) => /(\S+) serves http/.exec(out)?.[1]);
    const listen = (room: string) => [1, 2, 3].map((host) => curl(lab, host, room));
    const [news, lobby] = [listen('news'), listen('lobby')];
    for (const one of [...news, ...lobby]) await one.says('you are in');
    for (const one of news) await one.says('counts 3 programs');
    const reporters = new Set(news.flatMap(({ out }) => out.match(/\S+(?= counts)/g) ?? []));
    assert.is(reporters.size, 1);

    const first = await say(lab, 1, 'lobby', 'hello');
    const second = await say(lab, 2, 'lobby', 'there');
    assert.equal([first.number, second.number, second.owner], [1, 2, first.owner]);
    for (const one of lobby) await one.says(first.line + second.line);

    const status = ['status', '--secret-file', `${lab.directory}/key`, '--json'];
    await eventually('three voters', async () => {
      const { out } = await lab.quorate([...status, '--targets', `${lab.network.address(1)}:9080`]);
      const { members = [], joint } = JSON.parse(out || '{}') as Partial<ClusterStatus>;
      return !joint && members.filter(({ role }) => role === 'voter').length === 3;
    });
    const victim = names.indexOf(first.owner);
    programs[victim]?.end('SIGKILL');
    const others = [0, 1, 2].filter((at) => at !== victim);
    const third = await say(lab, (others[0] as number) + 1, 'lobby', 'again');
    assert.is(third.number, 3);
    assert.is.not(third.owner, first.owner);
    for (const at of others) await lobby[at]?.says(third.line);
    for (const at of others) await news[at]?.says('counts 2 programs');

    const stopped = programs[others[0] as number] as Running;
    stopped.end('SIGTERM');
    assert.is(await within(60_000, 'the exit', stopped.ended), 0, stopped.out);
  }),
);

test(
  'the same programs join a cluster instead',
  inLab(1, async (lab) => {
    await lab.server(1).start();
    const environment = {
      ...plainEnvironment(lab.server(1).home),
      QUORATE_TARGETS: lab.server(1).address,
    };
    const join = (port: string) =>
      new Running(lab.network.command(1, [process.execPath, example, port]), '.', environment);
    const programs = ['8080', '8081'].map(join);
    await Promise.all(programs.map((one) => one.says('serves http')));
    const [news, lobby] = [curl(lab, 1, 'news'), curl(lab, 1, 'lobby')];
    await news.says('counts 2 programs');
    const { line, number } = await say(lab, 1, 'lobby', 'hello');
    assert.is(number, 1);
    await lobby.says(line);
    for (const one of programs) one.end('SIGTERM');
    for (const one of programs) assert.is(await within(60_000, 'the exit', one.ended), 0, one.out);
  }),
);

test.run();
