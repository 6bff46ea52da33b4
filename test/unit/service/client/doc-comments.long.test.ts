/**
 * The doc comments of the library, which editors show: each call has an example that compiles.
 */

import { resolve } from 'node:path';
import ts from 'typescript';
import { test } from 'uvu';
import * as assert from 'uvu/assert';

const { config } = ts.readConfigFile('tsconfig.json', ts.sys.readFile);
const { options } = ts.parseJsonConfigFileContent(config, ts.sys, '.');
const library = ts.createProgram(['src/index.ts'], options);
const checker = library.getTypeChecker();

/** The tags in the doc comments of a call. Each overload has a comment of its own. */
function tagsOf(call: ts.Symbol, name: string): readonly ts.JSDocTag[] {
  const tags = (call.declarations ?? []).flatMap((each) => ts.getJSDocTags(each));
  return tags.filter(({ tagName }) => tagName.text === name);
}

/** The exported functions, and the public methods of a client. */
function publicCalls(): readonly ts.Symbol[] {
  const index = checker.getSymbolAtLocation(library.getSourceFile('src/index.ts') as ts.Node);
  const exported = checker
    .getExportsOfModule(index as ts.Symbol)
    .map((each) => (each.flags & ts.SymbolFlags.Alias ? checker.getAliasedSymbol(each) : each));
  const client = exported.find(({ name }) => name === 'Client') as ts.Symbol;
  return [...exported, ...checker.getDeclaredTypeOfSymbol(client).getProperties()].filter(
    (each) =>
      each.declarations?.some(ts.isFunctionLike) === true &&
      /^[a-z]/.test(each.name) &&
      tagsOf(each, 'internal').length === 0,
  );
}

/** The compiler's errors in some examples, each with its line. */
function errorsIn(examples: readonly string[]): readonly string[] {
  const path = resolve('src/examples.ts');
  const text = [
    "import { asJson, asText, type Client, connect, createServer } from './index.ts';",
    'declare const client: Client;',
    ...examples.map((example) => `{\n${example}\n}`),
  ].join('\n');
  const file = ts.createSourceFile(
    path,
    text,
    { languageVersion: ts.ScriptTarget.Latest, impliedNodeFormat: ts.ModuleKind.ESNext },
    true,
  );
  const host = ts.createCompilerHost(options);
  host.getSourceFile = (name) => (name === path ? file : library.getSourceFile(name));
  const program = ts.createProgram([path], { ...options, noUnusedLocals: false }, host);
  return [...program.getSyntacticDiagnostics(file), ...program.getSemanticDiagnostics(file)].map(
    ({ start = 0, messageText }) => {
      const line = text.split('\n')[file.getLineAndCharacterOfPosition(start).line];
      return `${line}: ${ts.flattenDiagnosticMessageText(messageText, ' ')}`;
    },
  );
}

const calls = publicCalls();

function examplesOf(call: ts.Symbol): readonly string[] {
  return tagsOf(call, 'example').map(({ comment }) => ts.getTextOfJSDocComment(comment) ?? '');
}

test('each call has an example that uses it', () => {
  assert.ok(calls.length > 40, `${calls.length} calls`);
  const lacking = calls.filter((call) => !examplesOf(call).join().includes(`${call.name}(`));
  assert.is(lacking.map(({ name }) => name).join(', '), '');
});

test('the examples compile, and a wrong one does not', () => {
  const errors = errorsIn([...calls.flatMap(examplesOf), "await client.trim('all');"]);
  assert.is(errors.length, 1, errors.join('\n'));
  assert.match(errors[0] ?? '', /^await client.trim\('all'\);: Argument of type/);
});

test.run();
