/**
 * Finds the events that `src` can log above the level `debug`, and so those that the timeline can
 * get. It reads the syntax only, because the type checker would take many seconds.
 */

import { readdirSync, readFileSync } from 'node:fs';
import ts from 'typescript';

/** One place that logs an event. */
export interface LoggedEvent {
  /** Below `src`. */
  readonly file: string;
  /** Its message, with `{}` for each part that varies; null: other code makes it. */
  readonly message: string | null;
  /** The names of its fields; null: other code makes some of them. */
  readonly fields: readonly string[] | null;
}

/** Calls with the fields first, and those with the message first. */
const logs = /(?:log(?:\.(?:info|warn|error)|\[.*\])|this\.#warn)$/i;
const notes = /^(?:(?:state|this)\.note|ProgressLog)$/;

/** All such places. */
export function loggedEvents(): readonly LoggedEvent[] {
  const files = readdirSync('src', { recursive: true, encoding: 'utf8' });
  return files
    .filter(
      (file) => file.endsWith('.ts') && !/^(?:proto\/generated|addons\/console\/page)\//.test(file),
    )
    .flatMap((file) => eventsIn(file, readFileSync(`src/${file}`, 'utf8')));
}

/** Those in the text of one file. */
export function eventsIn(file: string, text: string): readonly LoggedEvent[] {
  if (!/log(?:\.info|\.warn|\.error|\[)|\.note\(|new ProgressLog/i.test(text)) return [];
  const events: LoggedEvent[] = [];
  const add = (message: ts.Expression | undefined, fields: ts.Expression | undefined): void => {
    for (const one of message ? textsOf(message) : []) {
      events.push({ file, message: one, fields: fields ? namesOf(fields) : null });
    }
  };
  const visit = (node: ts.Node): void => {
    if (ts.isCallExpression(node) || ts.isNewExpression(node)) {
      const [first, second] = node.arguments ?? [];
      const callee = node.expression.getText();
      if (logs.test(callee)) add(second, first);
      else if (notes.test(callee)) add(first, ts.isNewExpression(node) ? undefined : second);
    }
    ts.forEachChild(node, visit);
  };
  visit(ts.createSourceFile(file, text, ts.ScriptTarget.Latest, true));
  return events;
}

function textsOf(given: ts.Expression): readonly (string | null)[] {
  const node = resolved(given);
  if (ts.isStringLiteralLike(node)) return [node.text];
  if (ts.isConditionalExpression(node)) return [node.whenTrue, node.whenFalse].flatMap(textsOf);
  if (ts.isTemplateExpression(node)) {
    const start = node.head.text === '' ? textsOf(node.templateSpans[0]!.expression) : [''];
    const parts = [node.head, ...node.templateSpans.map(({ literal }) => literal)];
    return start.map((text) => (text ?? '') + parts.map((part) => part.text).join('{}'));
  }
  if (!ts.isBinaryExpression(node)) return [null];
  return textsOf(node.left).map((left) => left && left + (textsOf(node.right)[0] ?? '{}'));
}

function namesOf(given: ts.Expression): readonly string[] | null {
  const node = resolved(given);
  if (!ts.isObjectLiteralExpression(node) || node.properties.some(ts.isSpreadAssignment)) {
    return null;
  }
  return node.properties.map(({ name }) => name?.getText() ?? '');
}

/** The value of a constant of an enclosing block, or else the expression itself. */
function resolved(node: ts.Expression): ts.Expression {
  if (!ts.isIdentifier(node)) return node;
  for (let scope = node.parent; scope !== undefined; scope = scope.parent) {
    const statements = ts.isBlock(scope) || ts.isSourceFile(scope) ? [...scope.statements] : [];
    const found = statements
      .flatMap((one) => (ts.isVariableStatement(one) ? [...one.declarationList.declarations] : []))
      .find(({ name }) => name.getText() === node.text);
    if (found?.initializer !== undefined) return found.initializer;
  }
  return node;
}
