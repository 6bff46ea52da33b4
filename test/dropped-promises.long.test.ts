/**
 * The house rule that needs the types of the whole project: somebody waits for each promise.
 */

// time limit: 240 s

import { readFileSync } from 'node:fs';
import { relative } from 'node:path';
import ts from 'typescript';
import { test } from 'uvu';
import * as assert from 'uvu/assert';

/** Statements that make a promise and drop it: in a test, a failure that nobody sees. */
function floatingPromises(program: ts.Program, paths: readonly string[]): readonly string[] {
  const checker = program.getTypeChecker();
  const faults: string[] = [];
  const visit = (node: ts.Node): void => {
    if (ts.isExpressionStatement(node) && !ts.isBinaryExpression(node.expression)) {
      const type = checker.getTypeAtLocation(node.expression);
      const isHandled = ts.isCallExpression(node.expression) && isCatching(node.expression);
      if (type.getProperty('then') !== undefined && !isHandled) {
        const file = node.getSourceFile();
        const { line } = file.getLineAndCharacterOfPosition(node.getStart());
        faults.push(
          `${relative('.', file.fileName)}: line ${line + 1}: a promise that nobody waits for`,
        );
      }
    }
    ts.forEachChild(node, visit);
  };
  for (const path of paths) {
    const file = program.getSourceFile(path);
    if (file === undefined) throw new Error(`not in the program: ${path}`);
    visit(file);
  }
  return faults;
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

function parseProject(): ts.ParsedCommandLine {
  const { config } = ts.readConfigFile('tsconfig.json', ts.sys.readFile);
  return ts.parseJsonConfigFileContent(config, ts.sys, '.');
}

/** Promises that are dropped in lines 2, 7 and 9. uvu would count that false property as passed. */
const sample = {
  path: 'sample.ts',
  text:
    'async function f() {}\nf();\nawait f();\nvoid f();\nf().catch(() => 1);\n' +
    'f().then(f, f).finally(() => 1);\nf().finally(() => 1);\n' +
    "import * as fc from 'fast-check';\nfc.assert(fc.property(fc.nat(), () => false));\n",
};

test('no test and no source drops a promise, and one that is dropped is seen', () => {
  const { fileNames, options } = parseProject();
  const host = ts.createCompilerHost(options);
  const read = host.getSourceFile;
  host.getSourceFile = (name, ...rest) =>
    name === sample.path
      ? ts.createSourceFile(name, sample.text, rest[0], true)
      : read(name, ...rest);
  const program = ts.createProgram([...fileNames, sample.path], options, host);
  assert.equal(floatingPromises(program, [sample.path]), [
    'sample.ts: line 2: a promise that nobody waits for',
    'sample.ts: line 7: a promise that nobody waits for',
    'sample.ts: line 9: a promise that nobody waits for',
  ]);
  assert.is(floatingPromises(program, fileNames).join('\n'), '');
});

test('the linter, which is sooner but sees fewer of them, looks for them in every file', () => {
  const levels = readFileSync('biome.json', 'utf8').match(/"noFloatingPromises": .*"/g);
  assert.equal(levels, ['"noFloatingPromises": "error"']);
});

test.run();
