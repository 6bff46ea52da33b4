/**
 * The text of docs/reference/etcd-api.md.
 */

import { different, notSupported } from './exceptions.js';
import { fieldsOf, innerMessages, rpcs } from './fields.js';

const head = `# etcd's API, field by field

These are all RPCs and fields of etcd 3.7. [Use etcd's clients](etcd.md#differences) has the
differences that concern no single field. In each column, the fields of the request come before the
arrow, and those of the response after it.

\`test/integration/etcd/api-page/api-page.test.ts\` writes this page.
It makes the same calls to Quorate and to
etcd, and compares the answers. A field is *supported* only if these calls or another test have used
it. Do not edit the page: run that test with \`REWRITE=1\`.

The tests can install only etcd 3.5 and Kubernetes 1.34, from Debian and conda-forge. So what
[came with etcd 3.6 and 3.7](etcd.md#etcd-36-and-37) follows etcd's source, and was not compared
with a running etcd. Tests compare \`RangeStream\` with Quorate's own \`Range\`. Neither Go's client
3.7 nor the API server of Kubernetes 1.37, which lists with that call, has run on Quorate.
`;

const statuses = ['supported', 'different', 'not supported'] as const;

function statusOf(field: string): (typeof statuses)[number] {
  if (field in notSupported) return 'not supported';
  return field in different ? 'different' : 'supported';
}

/** A table with a row for each name. @param messagesOf the request and response, or one message */
function table(title: string, names: readonly string[], messagesOf: (name: string) => string[]) {
  const notes = new Map<string, string[]>();
  const cell = (messages: readonly string[], status: string): string => {
    const lists = messages.map((message) => {
      const fields = [...fieldsOf(message).keys()];
      return fields.filter((field) => statusOf(`${message}.${field}`) === status);
    });
    const [request = '', response = ''] = lists.map((list) => list.join(', '));
    return response === '' ? request : `${request} → ${response}`.trim();
  };
  const rows = names.map((name) => {
    for (const message of messagesOf(name)) {
      for (const field of fieldsOf(message).keys()) {
        const note = different[`${message}.${field}`] ?? notSupported[`${message}.${field}`];
        if (note !== undefined)
          notes.set(note, [...(notes.get(note) ?? []), `${message}.${field}`]);
      }
    }
    return `| \`${name}\` | ${statuses.map((one) => cell(messagesOf(name), one)).join(' | ')} |\n`;
  });
  const list = [...notes].map(([note, fields]) => `- \`${fields.join('`, `')}\`: ${note}\n`);
  const header = `| | ${statuses.join(' | ')} |\n|---|---|---|---|\n`;
  return `\n## ${title}\n\n${header}${rows.join('')}${list.length > 0 ? '\n' : ''}${list.join('')}`;
}

/** @throws if a field counts as working, but no test has used it */
export function pageOf(used: ReadonlySet<string>): string {
  const ofRpc = (name: string): string[] => [name, `${name}Response`];
  const inner = Object.keys(innerMessages);
  const messages = [...rpcs.flatMap(({ name }) => ofRpc(name)), ...inner];
  const all = messages.flatMap((one) => [...fieldsOf(one).keys()].map((name) => `${one}.${name}`));
  const unused = all.filter((field) => !used.has(field) && !(field in notSupported));
  if (unused.length > 0) throw new Error(`no test uses ${unused.join(', ')}`);
  const unknown = Object.keys({ ...different, ...notSupported }).filter((f) => !all.includes(f));
  if (unknown.length > 0) throw new Error(`etcd has no ${unknown.join(', ')}`);
  const services = [...new Set(rpcs.map(({ service }) => service))].map((service) => {
    const names = rpcs.filter((rpc) => rpc.service === service).map(({ name }) => name);
    return table(service, names, ofRpc);
  });
  return [head, ...services, table('Messages inside others', inner, (name) => [name])].join('');
}
