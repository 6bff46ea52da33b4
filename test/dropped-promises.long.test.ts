/**
 * The house rule that needs the types of the whole project: somebody waits for each promise.
 */

// time limit: 240 s

import { readFileSync } from 'node:fs';
import { relative, resolve } from 'node:path';
import * as ts from 'typescript-native/ast';
import { serverFS } from 'typescript-native/fs';
import { API, type Program } from 'typescript-native/sync';
import { test } from 'uvu';
import * as assert from 'uvu/assert';

/** Statements that make a promise and drop it: in a test, a failure that nobody sees. */
function floatingPromises(program: Program, path: string): readonly string[] {
  const file = program.getSourceFile(path);
  if (file === undefined) throw new Error(`not in the program: ${path}`);
  const dropped: ts.Node[] = [];
  const visit = (node: ts.Node): void => {
    if (ts.isExpressionStatement(node) && !ts.isBinaryExpression(node.expression)) {
      const isHandled = ts.isCallExpression(node.expression) && isCatching(node.expression);
      if (!isHandled) dropped.push(node.expression);
    }
    node.forEachChild(visit);
  };
  visit(file);
  // The compiler is another process, so it gets few questions.
  const { checker } = program.getProject();
  const types = checker.getTypeAtLocation(dropped);
  const promises = [...new Set(types)].filter((type) => checker.getPropertyOfType(type, 'then'));
  return dropped
    .filter((_, at) => promises.some((type) => type === types[at]))
    .map((node) => file.getLineAndCharacterOfPosition(node.getStart()).line + 1)
    .map((line) => `${relative('.', path)}: line ${line}: a promise that nobody waits for`);
}

/** `promise.catch(…)`, or `promise.then(…, …)` with both ways; a `.finally(…)` may follow. */
function isCatching(call: ts.CallExpression): boolean {
  if (!ts.isPropertyAccessExpression(call.expression)) return false;
  const {
    name: { text: name },
    expression: inner,
  } = call.expression;
  if (name === 'finally') return ts.isCallExpression(inner) && isCatching(inner);
  return name === 'catch' || (name === 'then' && call.arguments.length === 2);
}

/** Promises that are dropped in lines 2, 7 and 9. uvu would count that false property as passed. */
const sample = {
  path: resolve('sample.ts'),
  text:
    'async function f() {}\nf();\nawait f();\nvoid f();\nf().catch(() => 1);\n' +
    'f().then(f, f).finally(() => 1);\nf().finally(() => 1);\n' +
    "import * as fc from 'fast-check';\nfc.assert(fc.property(fc.nat(), () => false));\n",
};

test('no test and no source drops a promise, and one that is dropped is seen', () => {
  using api = new API({
    fs: {
      readFile: (path) => (path === sample.path ? sample.text : serverFS.useOS),
      directoryExists: serverFS.useOS,
      fileExists: (path) => path === sample.path || serverFS.useOS,
      getAccessibleEntries: serverFS.useOS,
      realpath: serverFS.useOS,
      stat: serverFS.useOS,
      writeFile: serverFS.error,
      removeFile: serverFS.error,
    },
  });
  const { fileNames, options } = api.parseConfigFile(resolve('tsconfig.json'));
  assert.ok(fileNames.length > 1000, `${fileNames.length} files`);
  const program = api.createProgram([...fileNames, sample.path], options);
  assert.equal(floatingPromises(program, sample.path), [
    'sample.ts: line 2: a promise that nobody waits for',
    'sample.ts: line 7: a promise that nobody waits for',
    'sample.ts: line 9: a promise that nobody waits for',
  ]);
  assert.is(fileNames.flatMap((path) => floatingPromises(program, path)).join('\n'), '');
});

test('the linter, which is sooner but sees fewer of them, looks for them in every file', () => {
  const levels = readFileSync('biome.json', 'utf8').match(/"noFloatingPromises": .*"/g);
  assert.equal(levels, ['"noFloatingPromises": "error"']);
});

test.run();
