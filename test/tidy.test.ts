/**
 * House rules that no tool holds (docs in CONTRIBUTING.md). Each rule is a function from a file to
 * its faults; each has samples that it must catch, so that none can pass by being blind. Layers,
 * formatting and dead code are the tools' task: see `make check`.
 */

import { execFileSync } from 'node:child_process';
import { existsSync, readdirSync, readFileSync } from 'node:fs';
import { sep } from 'node:path';
import ts from 'typescript';
import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { gitClone, testWith } from './requirements.ts';

interface SourceText {
  /** From the root of the repository, with slashes. */
  readonly path: string;
  readonly text: string;
}

interface Rule {
  readonly says: string;
  /** Which files it checks. */
  readonly over: RegExp;
  readonly faults: (file: SourceText) => readonly string[];
  /** Files that must have a fault. */
  readonly samples: readonly SourceText[];
}

const columnsMax = 100;

const code = /^(?:src|test|bin)\/.*\.(?:tsx?|js)$/;
const sources = /^src\/.*\.tsx?$/;
const everything = /./;

/** The lines of a file that hold `pattern`, as faults. */
function linesWith(text: string, pattern: RegExp, fault: string): readonly string[] {
  return text
    .split('\n')
    .flatMap((line, at) =>
      pattern.test(line) ? [`line ${at + 1}: ${fault}: ${line.trim()}`] : [],
    );
}

function isExported(statement: ts.Statement): boolean {
  return (
    ts.canHaveModifiers(statement) &&
    (ts.getModifiers(statement) ?? []).some((each) => each.kind === ts.SyntaxKind.ExportKeyword)
  );
}

function undocumentedExports({ path, text }: SourceText): readonly string[] {
  const file = ts.createSourceFile(path, text, ts.ScriptTarget.Latest, true);
  const documented = new Set<string>();
  const faults: string[] = [];
  /** The head of the file is the comment of one class or function. */
  let mayLack = /^(?:#!.*\n)?\/\*\*\n/.test(text);
  for (const statement of file.statements) {
    if (!isExported(statement)) continue;
    const name = ts.isVariableStatement(statement)
      ? statement.declarationList.declarations.map((each) => each.name.getText()).join(', ')
      : ((statement as ts.DeclarationStatement).name?.getText() ?? '(no name)');
    // Of overloads the first one carries the comment.
    const isMain = ts.isClassDeclaration(statement) || ts.isFunctionDeclaration(statement);
    // What a part is given needs no other words than the name.
    const saysItself =
      (ts.isInterfaceDeclaration(statement) && name.endsWith('Deps')) ||
      / = new MessageType\(/.test(statement.getText());
    const isDocumented = ts.getJSDocCommentsAndTags(statement).length > 0;
    if (isDocumented || isNamedLike(path, name)) documented.add(name);
    else if (isMain && mayLack) {
      mayLack = false;
      documented.add(name);
    } else if (saysItself) {
      documented.add(name);
    } else if (!documented.has(name)) {
      faults.push(`export without a doc comment: ${name}`);
    }
  }
  return faults;
}

/** Of the export that is named like its file the head of the file speaks. */
function isNamedLike(path: string, name: string): boolean {
  const noun = path.slice(path.lastIndexOf('/') + 1, -'.ts'.length);
  return name.toLowerCase() === noun.replaceAll('-', '');
}

function unrunSuites({ text }: SourceText): readonly string[] {
  const made = [...text.matchAll(/^\s*const (\w+) = suite\b/gm)].map((match) => match[1]);
  if (made.length > 0 && /\b(?:test|soak)With\w*\(/.test(text)) {
    return ["testWith adds to uvu's `test`, so the file cannot have another suite"];
  }
  if (/^import \{[^}]*\btest\b[^}]*\} from 'uvu'|^const test = testWith/m.test(text))
    made.push('test');
  if (made.length === 0) return ['imports neither test nor suite of uvu'];
  if (!text.endsWith('.run();\n')) return ['must end with .run(): uvu runs no test after it'];
  return made
    .filter((name) => !new RegExp(`^\\s*${name}\\.run\\(\\);$`, 'm').test(text))
    .map((name) => `no ${name}.run(): uvu runs none of its tests`);
}

/** The function that a call ends with, also inside wrappers: `test('…', () =>
 * inDirectory(BODY))`. */
function bodyOf(node: ts.Node | undefined): ts.Block | undefined {
  if (node === undefined || ts.isBlock(node)) return node;
  if (ts.isCallExpression(node)) return bodyOf(node.arguments.at(-1));
  return ts.isArrowFunction(node) ? bodyOf(node.body) : undefined;
}

/** The first `return` or assertion below a node. Returns of inner functions do not count. */
function firstReturnOrAssertion(node: ts.Node, isInner = false): ts.Node | undefined {
  if (ts.isReturnStatement(node) && !isInner && !node.getText().includes('assert')) return node;
  if (ts.isCallExpression(node) && node.expression.getText().startsWith('assert')) return node;
  const isInside = isInner || ts.isFunctionLike(node);
  return ts.forEachChild(node, (child) => firstReturnOrAssertion(child, isInside));
}

function earlyReturns({ path, text }: SourceText): readonly string[] {
  const file = ts.createSourceFile(path, text, ts.ScriptTarget.Latest, true);
  const faults: string[] = [];
  const visit = (node: ts.Node): void => {
    const isTest = ts.isCallExpression(node) && /^(?:test|soak)/.test(node.expression.getText());
    const body = isTest ? bodyOf(node) : undefined;
    const first = body && firstReturnOrAssertion(body);
    if (first !== undefined && ts.isReturnStatement(first) && first.parent !== body) {
      const { line } = file.getLineAndCharacterOfPosition(first.getStart());
      faults.push(`line ${line + 1}: passes without an assertion; skip it with testWith`);
    }
    ts.forEachChild(node, visit);
  };
  visit(file);
  return faults;
}

function longLines({ text }: SourceText): readonly string[] {
  return text.split('\n').flatMap((line, at) => {
    // One word of text or of a pattern cannot be broken without harm.
    const isLiteral = /^\s*(?:\w+: )?(['"`/]).*\1\w*[,;)\]]*$/.test(line);
    // The formatter puts the import of one name on one line, however long its path is.
    const isImport = /^import (?:type )?\{ [\w ]+ \} from /.test(line);
    const isTooLong = line.length > columnsMax && !isLiteral && !isImport;
    return isTooLong ? [`line ${at + 1}: ${line.length} columns`] : [];
  });
}

const rules: readonly Rule[] = [
  {
    says: 'a file opens with a comment that states its task',
    over: code,
    faults: ({ text }) => (/^(?:#!.*\n)?\/\*\*\n \* \S/.test(text) ? [] : ['no header comment']),
    samples: [
      { path: 'src/core/raft/x.ts', text: "import './y.ts';\n" },
      { path: 'src/core/raft/x.ts', text: '// one line\nlet x = 1;\n' },
    ],
  },
  {
    says: 'every export of src has a doc comment, at the head of its file or on it',
    over: sources,
    faults: undocumentedExports,
    samples: [
      { path: 'src/x.ts', text: '/** Doc. */\nexport const a = 1;\nexport const b = 2;\n' },
      { path: 'src/x.ts', text: '// no doc\nexport interface A {}\n' },
      { path: 'src/x.ts', text: '/** Doc. */\nconst a = 1;\n\nexport async function f() {}\n' },
      {
        path: 'src/x.ts',
        text: "/**\n * X.\n */\nimport './y.ts';\nexport class A {}\nexport class B {}\n",
      },
    ],
  },
  {
    says: 'a doc comment does not refer to the head of its file, which editors do not show',
    over: code,
    faults: ({ text }) => linesWith(text, /\bsee the head\sof the file/i, 'say what it is'),
    samples: [{ path: 'src/x.ts', text: `/** See the ${'head'} of the file. */\n` }],
  },
  {
    says: 'nothing is exported as default',
    over: /^(?:src|test)\/.*\.ts$/,
    faults: ({ text }) =>
      linesWith(text, /^export default\b|^export \{.*\bas default\b/, 'default'),
    samples: [{ path: 'src/x.ts', text: 'export default 1;\n' }],
  },
  {
    says: "no call leaks the certificates that a client sends, as Node's does",
    over: sources,
    faults: ({ text }) => linesWith(text, /\.getPeerX509Certificate\(/, 'use certificateOf'),
    samples: [{ path: 'src/x.ts', text: 'socket.getPeerX509Certificate();\n' }],
  },
  {
    says: "a thread or a process of Node is started so that it sends no messages of Node's own",
    over: /^src\/(?!core\/storage\/store\/start-helper\.ts$).*\.ts$/,
    faults: ({ text }) =>
      linesWith(text, /\bnew Worker\(|\bfork\(|\bprocess\.execPath\b/, 'use start-helper.ts'),
    samples: ['new Worker(path);', 'fork(path);', 'spawn(process.execPath, []);'].map((text) => ({
      path: 'src/x.ts',
      text,
    })),
  },
  {
    says: 'a test file runs each of its suites',
    over: /^test\/.*\.test\.ts$/,
    faults: unrunSuites,
    samples: [
      { path: 'test/a.test.ts', text: "import { test } from 'uvu';\ntest('x', () => {});\n" },
      { path: 'test/a.test.ts', text: "import { suite } from 'uvu';\nconst x = suite('x');\n" },
      { path: 'test/a.test.ts', text: "import { test } from 'uvu';\n// test.run();\n" },
      { path: 'test/a.test.ts', text: "import { test } from 'uvu';\ntest.run();\ntest('x');\n" },
      { path: 'test/a.test.ts', text: "const x = suite('x');\ntestWith(root)('x');\nx.run();\n" },
    ],
  },
  {
    says: 'no leftovers: a mark to come back, a test that is skipped or runs alone',
    over: code,
    faults: ({ text }) => [
      ...linesWith(text, /\b(?:TO[D]O|FIX[M]E|X[X]X)\b/, 'leftover'),
      ...linesWith(text, /^\s*\w+\.(?:only|skip)\(\s*['"`]/, 'leftover'),
    ],
    samples: [
      { path: 'src/x.ts', text: `// ${'to'.toUpperCase()}${'do'.toUpperCase()}: later\n` },
      { path: 'test/x.test.ts', text: `  test.${'ONLY'.toLowerCase()}('x', () => {});\n` },
    ],
  },
  {
    says: 'a test does not return before its first assertion',
    over: /^test\/.*\.ts$/,
    faults: earlyReturns,
    samples: [
      "test('x', () => { if (!isRoot) return; assert.ok(1); });",
      "soak('x', () => inDirectory(async () => { if (none) { return stop(); } assert.ok(1); }));",
      "test('x', inLab(3, () => { try { if (none) return; assert.ok(1); } finally { f(); } }));",
    ].map((text) => ({ path: 'test/x.test.ts', text })),
  },
  {
    says: 'a test is skipped only by testWith, which says what it lacks',
    over: /^test\/(?!requirements\.ts$).*\.ts$/,
    faults: ({ text }) =>
      linesWith(text, /\btest\.skip\b|\bconsole\.\w+\(.*\bskipped:/, 'use testWith'),
    samples: [
      { path: 'test/x.test.ts', text: `(isRoot ? test : test.${'skip'})('x', () => {});\n` },
      { path: 'test/x.ts', text: `console.log('${'skipped'}: it needs root');\n` },
    ],
  },
  {
    says: 'an error that is caught and dropped has its reason beside it',
    over: code,
    faults: ({ text }) => linesWith(text, /\bcatch(?: \([^)]*\))? \{\s*\}/, 'empty catch'),
    samples: [{ path: 'src/x.ts', text: `  } catch ${'{'}}\n` }],
  },
  {
    says: `a line has at most ${columnsMax} columns`,
    over: code,
    faults: longLines,
    samples: [{ path: 'src/x.ts', text: `const a = f(${'1, '.repeat(40)});\n` }],
  },
  {
    says: 'a file is named after its noun, in kebab-case',
    over: code,
    faults: ({ path }) => {
      const name = path.split('/').at(-1) ?? '';
      if (!/^[a-z0-9]+(?:-[a-z0-9]+)*(?:(?:\.long|\.soak)?\.test)?\.(?:tsx?|js)$/.test(name))
        return ['not kebab-case'];
      const isVague = /^(?:utils?|helpers?|common|misc|shared|index)\./.test(name);
      return isVague && path !== 'src/index.ts' ? ['names no noun'] : [];
    },
    samples: [
      'src/core/raft/utils.ts',
      'src/core/raft/index.ts',
      'src/core/raft/ConfChange.ts',
    ].map((path) => ({
      path,
      text: '',
    })),
  },
  {
    says: 'the top of the repository holds what belongs there, nothing else',
    over: everything,
    faults: ({ path }) => {
      const top = path.split('/')[0] ?? '';
      return topEntries.has(top) ? [] : [`does not belong at the top: ${top}`];
    },
    samples: [
      { path: 'notes.md', text: '' },
      { path: 'lib/x.ts', text: '' },
      { path: '.notes', text: '' },
    ],
  },
  {
    says: 'no package host and no path of one machine is named',
    over: everything,
    faults: ({ text }) => [
      ...linesWith(text, /\bregistry\.[a-z]|"resolved":\s"http/, 'package host'),
      ...linesWith(text, /(?<![\w.~$})])\/(?:home|root|Users|work)\/\w/, 'path of one machine'),
    ],
    samples: [
      { path: 'README.md', text: `https://${'registry'}.example.org/\n` },
      { path: 'package-lock.json', text: `"resolved": ${'"'}https://x/y.tgz"\n` },
      { path: 'Makefile', text: `cd ${'/home'}/someone\n` },
    ],
  },
];

const topEntries = new Set(
  (
    'buf.yaml buf.gen.yaml ' +
    'package.json package-lock.json tsconfig.json biome.json knip.json Makefile README.md ' +
    'LICENSE CHANGELOG.md CONTRIBUTING.md SECURITY.md src test bin docs .ci .github .c8rc.json ' +
    '.dependency-cruiser.cjs .editorconfig .gitignore .npmrc Dockerfile .dockerignore compose.yaml'
  ).split(' '),
);

function git(...args: string[]): readonly string[] | null {
  try {
    const stdio: ['ignore', 'pipe', 'ignore'] = ['ignore', 'pipe', 'ignore'];
    const output = execFileSync('git', [...args, '-z'], { encoding: 'utf8', stdio });
    return output.split('\0').filter((path) => path !== '');
  } catch {
    return null; // No git here, or no repository: a copy of the tree.
  }
}

/** All files that are ours: as git sees them, or, in a copy without git, all but what is made. */
function listFiles(): readonly string[] {
  const listed = git('ls-files', '--cached', '--others', '--exclude-standard');
  if (listed !== null) return listed.filter((path) => existsSync(path));
  const made =
    /^(?:.*node_modules|dist|data|coverage|soak|docs\/site\/vitepress\/source|\.git|\.make\.lock)(?:\/|$)/;
  return readdirSync('.', { recursive: true, withFileTypes: true, encoding: 'utf8' })
    .filter((entry) => entry.isFile())
    .map((entry) => `${entry.parentPath}${sep}${entry.name}`.split(sep).join('/'))
    .map((path) => path.replace(/^\.\//, ''))
    .filter((path) => !made.test(path));
}

const files = listFiles().map((path) => ({ path, text: readFileSync(path, 'utf8') }));

for (const rule of rules) {
  test(rule.says, () => {
    for (const sample of rule.samples) {
      assert.ok(rule.over.test(sample.path), `the rule does not look at ${sample.path}`);
      assert.ok(rule.faults(sample).length > 0, `the rule does not see ${sample.text}`);
    }
    const validated = files.filter((file) => rule.over.test(file.path));
    const faults = validated.flatMap((file) =>
      rule.faults(file).map((fault) => `${file.path}: ${fault}`),
    );
    assert.is(faults.join('\n'), '');
  });
}

test('the files are found', () => {
  assert.ok(files.some((file) => file.path === 'src/core/base/errors.ts'));
  assert.ok(files.some((file) => file.path === 'test/tidy.test.ts'));
});

testWith(gitClone)('git tracks nothing that is made from something else', () => {
  assert.equal(git('ls-files', '--cached', '--ignored', '--exclude-standard'), []);
});

test.run();
