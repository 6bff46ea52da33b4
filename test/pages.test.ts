/**
 * Checks what the pages refer to: links and their anchors, source files, and each step of
 * docs/WALKS.md. So a page cannot lead its readers to something that has moved.
 */

import { existsSync, readdirSync, readFileSync } from 'node:fs';
import { dirname, join, relative } from 'node:path';
import { test } from 'uvu';
import * as assert from 'uvu/assert';

/** Each page in these is in the index of the manual. */
const indexed = ['tutorials', 'guides', 'reference', 'design'].map((name) => `docs/${name}`);

const directories = [
  ...['.', 'docs', 'docs/adr', 'docs/deploy', 'docs/dev', 'docs/examples', ...indexed],
  ...['test', 'test/bench', 'test/integration/console', 'test/mutants', 'test/soak'],
  ...['test/compat', 'test/containers', 'test/lab'],
];
const pages = directories.flatMap((directory) =>
  readdirSync(directory)
    .filter((name) => name.endsWith('.md'))
    .map((name) => join(directory, name)),
);

/** The anchors of a page, made of its headings as on GitHub. */
function anchorsOf(page: string): ReadonlySet<string> {
  const text = readFileSync(page, 'utf8').replace(/^```.*?^```/gms, '');
  const headings = [...text.matchAll(/^#+ (.*)$/gm)].map(([, heading]) => heading as string);
  return new Set(
    headings.map((heading) =>
      heading
        .toLowerCase()
        .replace(/[^\p{L}\p{N}\- _]/gu, '')
        .replaceAll(' ', '-'),
    ),
  );
}

/** The links of a page to files of the repository. */
function linksOf(page: string, text: string) {
  const links = [...text.matchAll(/\]\((?!\w+:)([^)#\s]*)(?:#([^)\s]*))?\)/g)];
  return links.map(([link, path = '', anchor]) => ({
    name: `${page}: ${link}`,
    target: path === '' ? page : join(dirname(page), path),
    anchor,
  }));
}

/** Links of a page that lead nowhere. */
function deadLinks(page: string, text: string): readonly string[] {
  return linksOf(page, text).flatMap(({ name, target, anchor }) => {
    const isAlive = existsSync(target) && (anchor === undefined || anchorsOf(target).has(anchor));
    return isAlive ? [] : [name];
  });
}

/** npm adds the first two to every package. */
const packed: readonly string[] = [
  'README.md',
  'LICENSE',
  ...JSON.parse(readFileSync('package.json', 'utf8')).files,
];

/** Whether the package has a file. The last entry of `files` that covers the path decides. */
function isShipped(path: string): boolean {
  const last = packed.findLast((entry) => `${path}/`.startsWith(`${entry.replace(/^!/, '')}/`));
  return last !== undefined && !last.startsWith('!');
}

test('every link leads to a page and a heading that exist', () => {
  assert.ok(pages.length > 50, `${pages.length} pages`);
  const dead = pages.flatMap((page) => deadLinks(page, readFileSync(page, 'utf8')));
  assert.is(dead.join('\n'), '');
});

test('the package has the manual, and no page for contributors', () => {
  const manual = ['docs/deploy', 'docs/examples', ...indexed];
  const others = pages.filter((page) => isShipped(page) !== manual.includes(dirname(page)));
  // The README and the design link to the walks.
  const beside = ['CHANGELOG.md', 'README.md', 'SECURITY.md', 'docs/README.md', 'docs/WALKS.md'];
  assert.equal(others.sort(), beside);
});

test('a page in the package links only to files in the package', () => {
  const links = pages
    .filter(isShipped)
    .flatMap((page) => linksOf(page, readFileSync(page, 'utf8')));
  assert.ok(links.length > 100, `${links.length} links`);
  const outside = links.filter(({ target }) => !isShipped(target));
  assert.is(outside.map(({ name }) => name).join('\n'), '');
});

test('the README and the page on the design lead to the walks of a join and of a failover', () => {
  for (const page of ['README.md', 'docs/design/cluster.md']) {
    const links = linksOf(page, readFileSync(page, 'utf8'));
    const anchors = links.flatMap(({ target, anchor }) =>
      target === 'docs/WALKS.md' ? anchor : [],
    );
    for (const walk of ['a-join', 'a-failover'])
      assert.ok(anchors.includes(walk), `${page} ${walk}`);
  }
});

test('the indexes for users and for contributors list each of their pages', () => {
  for (const [home, folders] of [
    ['docs', indexed],
    ['docs/dev', ['docs/dev']],
  ] as [string, string[]][]) {
    const index = `${home}/README.md`;
    const text = readFileSync(index, 'utf8');
    const wanted = pages.filter((page) => page !== index && folders.includes(dirname(page)));
    assert.ok(wanted.length > 3, `${wanted.length} pages`);
    const missing = wanted.filter((page) => !text.includes(`](${relative(home, page)})`));
    assert.equal(missing, []);
  }
});

test('each test that the promises name exists', () => {
  const page = readFileSync('docs/reference/promises.md', 'utf8');
  const named = page.match(/(?<=`)test\/[\w./-]+(?=`)/g) ?? [];
  assert.ok(named.length > 30, `${named.length} tests`);
  assert.equal(
    named.filter((path) => !existsSync(path)),
    [],
  );
});

/** The code, and the configuration at the top of the repository. */
const codeFiles = ['src', 'test', 'bin', 'docs/deploy', '.ci', '.github']
  .flatMap((directory) => readdirSync(directory, { recursive: true, withFileTypes: true }))
  .concat(readdirSync('.', { withFileTypes: true }).filter(({ name }) => !name.endsWith('.md')))
  .filter((entry) => entry.isFile())
  .map((entry) => join(entry.parentPath, entry.name));

const records = readdirSync('docs/adr').filter((name) => /^(?!0000)\d{4}-/.test(name));

/** The numbers of the records that a text cites, also in lists that go on in the next line. */
function citedRecords(text: string): readonly string[] {
  const lists = text.match(/docs\/adr\/\d{4}(?:(?:,|[\s*/#]+(?:and|to))[\s*/#]+0\d{3}\b)*/g) ?? [];
  return lists.flatMap((list) => list.match(/\d{4}/g) ?? []);
}

test('each page that the code names exists', () => {
  const named = codeFiles.flatMap(
    (file) => readFileSync(file, 'utf8').match(/\b(?:docs|test)\/[\w/-]+\.md/g) ?? [],
  );
  assert.ok(named.length > 50, `${named.length} names`);
  assert.equal(
    named.filter((page) => !existsSync(page)),
    [],
  );
});

test('the index of the decision records lists each one with its title', () => {
  const index = readFileSync('docs/adr/README.md', 'utf8');
  assert.ok(records.length > 30 && records.length <= 40, `${records.length} records`);
  const missing = records.filter((name) => {
    const [, number, title] = /^# (\d+): (.*)/.exec(readFileSync(`docs/adr/${name}`, 'utf8')) ?? [];
    return !index.includes(`- [${number}](${name}) ${title}`);
  });
  assert.equal(missing, []);
});

test('each decision record that the code cites by its number exists', () => {
  const numbers = new Set(records.map((name) => name.slice(0, 4)));
  const cited = codeFiles.flatMap((file) =>
    citedRecords(readFileSync(file, 'utf8')).map((number) => ({ file, number })),
  );
  assert.ok(cited.length > 50, `${cited.length} citations`);
  const dead = cited.filter(({ number }) => !numbers.has(number));
  assert.is(dead.map(({ file, number }) => `${file}: ${number}`).join('\n'), '');
});

test('each number in a list of records is seen', () => {
  const text = 'docs/adr/0001, 0002 to 0004 and\n * 0005, 2048 bytes';
  assert.equal(citedRecords(text), ['0001', '0002', '0004', '0005']);
});

test('a dead link is seen', () => {
  const text = '[a](GONE.md) [b](WALKS.md#gone) [c](#gone) [d](WALKS.md#an-append) [e](x:y)';
  assert.is(deadLinks('docs/ARCHITECTURE.md', text).length, 3);
});

test('docs/WALKS.md names files and functions that exist', () => {
  const steps = [
    ...readFileSync('docs/WALKS.md', 'utf8').matchAll(/^\| \d+ \| `([^`]+)` \| `([^`]+)` \|/gm),
  ];
  assert.ok(steps.length > 15, `${steps.length} steps`);
  for (const [, file = '', name = ''] of steps) {
    const source = existsSync(`src/${file}`) ? readFileSync(`src/${file}`, 'utf8') : '';
    const definition = new RegExp(`^[\\w ]*(?<![\\w#])${name}[(<]`, 'm');
    assert.match(source, definition, `${file} ${name}`);
  }
});

test("docs/ARCHITECTURE.md quotes lines that the counter's test has", () => {
  const [, quoted = ''] =
    /```ts\n(.*?)```/s.exec(readFileSync('docs/ARCHITECTURE.md', 'utf8')) ?? [];
  const source = readFileSync('test/core/counter.test.ts', 'utf8');
  assert.ok(quoted.length > 0);
  for (const line of quoted.split('\n')) assert.ok(source.includes(line), line);
});

test('the architecture and the map name directories and files that exist', () => {
  const pages = ['docs/ARCHITECTURE.md', 'docs/dev/map.md'];
  const page = pages.map((path) => readFileSync(path, 'utf8')).join('\n');
  const paths = [...page.matchAll(/`([\w-]+(?:\/[\w.-]+)*)`/g)].map(([, path]) => path as string);
  const own = paths.filter((path) => path.includes('/'));
  assert.ok(own.length > 8, `${own.length} paths`);
  for (const path of own) assert.ok(existsSync(`src/${path}`), path);
});

test.run();
