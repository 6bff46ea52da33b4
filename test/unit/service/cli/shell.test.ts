/**
 * Lines of the shell against a cluster in memory: every command of the command line is one, over
 * the one connection; the shell's own words beside them; and what Ctrl-C ends.
 */

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { splitLine } from '../../../../src/service/cli/shell/shell-commands.ts';
import { closeStages } from '../../../support/cli/command-stage.ts';
import { ShellStage } from '../../../support/cli/shell-stage.ts';

test.after(closeStages);

test('a line is parted at spaces that no quote holds together', () => {
  const rows: readonly (readonly [string, readonly string[]])[] = [
    ['', []],
    ['  put  a\tb ', ['put', 'a', 'b']],
    [`put a 'b  "c" \\ d'`, ['put', 'a', 'b  "c" \\ d']],
    [String.raw`put a "b \"c\" \\ \d 'e'"`, ['put', 'a', String.raw`b "c" \ \d 'e'`]],
    [String.raw`it\'s a\ b c"d"'e'`, ["it's", 'a b', 'cde']],
    [`a '' ""`, ['a', '', '']],
  ];
  for (const [line, words] of rows) assert.equal(splitLine(line), words, line);
  assert.throws(
    () => splitLine("put a it's"),
    /missing closing '; for the character itself, write \\'/,
  );
  assert.throws(() => splitLine('a "b'), /missing closing "/);
});

test('every command is a line, with quorate before it or without', async () => {
  const stage = new ShellStage();
  const rows: readonly (readonly [string, RegExp])[] = [
    ['put colour "dark red"', /^revision 2$/],
    ['quorate put colour blue --if-revision 2 --previous', /^revision 3 {2}\(before: dark red\)$/],
    ['get colour --revision 2', /^dark red$/],
    ['--json get colour', /^\{"key":"colour","value":"blue",/],
    ['put colour green --if-revision 0', /^error: the key is at revision 3/],
    ['list col', /^KEY +VALUE /],
    ['delete nothing', /^error: there is no key "nothing"/],
    ['put job/ mail --sequential', /^job\/0000000000000004$/],
    [`txn '{"do": [{"put": "a", "value": "1"}]}'`, /^\{"succeeded":true,"revision":5,/],
    ['lease grant --id 7 --ttl 90s', /^lease 0000000000000007 granted for 90 s$/],
    ['lease ls', /^0000000000000007$/],
    ['compact 5', /^revision 5 is now the oldest that can be read$/],
    [
      'get colour --revision 2',
      /^error: revision 2 is compacted: the oldest available one is .*; use a later revision, or/,
    ],
    ['elect db one -- true', /^$/],
    ['members', /^NAME/],
    ['get nothing', /^error: there is no key "nothing"; quorate put "nothing" VALUE writes it$/],
    ['get', /^error: missing required argument 'key'; see quorate get --help$/],
    ['quorate get --help', /^Usage: quorate get /],
    ['help watch', /^Usage: quorate watch /],
  ];
  for (const [line, said] of rows) {
    assert.match((await stage.line(line))[0] ?? '', said, line);
  }
});

test('the shell has one connection, and a line that names a server has its own', async () => {
  const stage = new ShellStage();
  await stage.line('put a 1');
  await stage.line('get a');
  assert.is(stage.cluster.dials.length, 1);
  const [said] = await stage.line('get a -t 127.0.0.1:1 --timeout 200ms');
  assert.match(said ?? '', /^error: no server answered at 127\.0\.0\.1:1 within 0\.2 s/);
  assert.equal(await stage.line('get a'), ['1']);
});

test('what makes no sense in a shell is rejected in one line', async () => {
  const stage = new ShellStage();
  for (const name of ['start', 'dev', 'shell', 'completion']) {
    const said = [
      `error: "${name}" does not work in the shell: leave it, then run quorate ${name}`,
    ];
    assert.equal(await stage.line(`${name} x`), said);
    assert.equal(await stage.line(`quorate ${name}`), said);
  }
  assert.equal(await stage.line('nonsense x'), [
    "error: unknown command 'nonsense'; see quorate --help",
  ]);
  for (const line of ['append -c -', 'txn']) {
    const said = await stage.line(line);
    assert.is(said.length, 1);
    assert.match(said[0] ?? '', /^error: commands in the shell have no standard input: give/);
  }
});

test('the words of the shell itself: the value, and the stream in use', async () => {
  const stage = new ShellStage();
  const rows: readonly (readonly [string, RegExp])[] = [
    ['read', /^no value was written yet$/],
    ['write "two  words"', /^written, revision 2$/],
    ['guess two words', /^no, the value is different$/],
    ['guess "two  words"', /^yes, that is the value$/],
    ['read', /^two {2}words$/],
    ['write two words', /^written, revision 3$/],
    ['read', /^two words$/],
    ['write', /^error: missing required argument 'value'; see quorate write --help$/],
    ['write three -t a:1', /^error: write takes no options$/],
    ['append one', /^1$/],
    ['append two -s orders', /^1$/],
    ['use orders', /^$/],
    ['append three', /^2$/],
    ['query --from 2', /^Log entries \(2 total\):\n {2}2 {2}term 1 {2}three$/],
    ['query --from 2 -s log', /^Log entries \(1 total\):$/],
    ['read --limit 1', /^1 {2}\S+Z {2}two$/],
    ['follow --limit 1', /^1 {2}\S+Z {2}two$/],
    ['connect ,', /^error: Expected HOST:PORT; see quorate connect --help$/],
    ['lock backup', /^held, token \d+$/],
    ['hold backup', /^already held$/],
    ['lock backup --no-wait -- true', /^error: it is held by \S+:\d+: nothing was done; /],
    ['unlock backup', /^released$/],
    ['unlock backup', /^error: this shell does not hold that lock$/],
    ['lock backup --no-wait -- true', /^$/],
    ['leader db', /^there is no leader$/],
    ['hold kept', /^held, token \d+$/],
    ['connect a:1', /^connected to a:1; released "kept"$/],
  ];
  for (const [line, said] of rows) assert.match((await stage.line(line)).join('\n'), said, line);
});

const endless: readonly (readonly [string, RegExp])[] = [
  ['watch colour --revision 2', /= red/],
  ['follow', /one/],
  ['query --follow', /one/],
  ['elect db --observe', /there is no leader/],
  ['lease keep-alive 7', /renewed/],
  ['status --watch', /leader/],
];

for (const [line, said] of endless) {
  test(`Ctrl-C ends "${line}", and not the shell`, async () => {
    const stage = new ShellStage();
    await stage.client.put('colour', 'red');
    await stage.client.append('one');
    await stage.client.grantLease({ id: 7, ttlMillis: 600_000 });
    const lines = await stage.lineUntil(said, line);
    assert.match(lines.join('\n'), said);
    assert.not.match(lines.join('\n'), /error/);
    assert.equal(await stage.line('get colour'), ['red']);
  });
}

test('Ctrl-C ends a line that waits for an answer; told twice it reports it', async () => {
  const stage = new ShellStage();
  await stage.client.put('colour', 'red');
  const { fate } = stage.cluster;
  const reported: boolean[] = [];
  stage.cluster.fate = () => {
    if (reported.length === 0) reported.push(stage.shell.interrupt(), stage.shell.interrupt());
    return 'lost';
  };
  assert.equal(await stage.line('put colour blue'), []);
  assert.equal(reported, [true, false]);
  stage.cluster.fate = fate;
  // The write that was given up may still be done.
  assert.match((await stage.line('get colour'))[0] ?? '', /^(?:red|blue)$/);
});

test('help lists the words and the commands, and the tab key completes both', async () => {
  const stage = new ShellStage();
  const lines = await stage.line('help');
  for (const name of ['guess', 'exit|quit', 'watch', 'txn', 'lease', 'elect', 'compact']) {
    assert.is(lines.filter((line) => line.startsWith(`  ${name} `)).length, 1, name);
  }
  assert.not.ok(lines.some((line) => /^ *(?:start|dev|shell|completion) /.test(line)));
  const rows: readonly (readonly [string, readonly string[], string])[] = [
    ['sta', ['status '], 'sta'],
    ['gu', ['guess '], 'gu'],
    ['quorate sta', ['status '], 'sta'],
    ['watch a --prog', ['--progress '], '--prog'],
    ['members pl', ['plan '], 'pl'],
    ['ex', ['export ', 'exit '], 'ex'],
  ];
  for (const [line, found, begun] of rows) {
    assert.equal(stage.shell.complete(line), [found, begun], line);
  }
});

test.run();
