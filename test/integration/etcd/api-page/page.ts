/**
 * The text of docs/reference/etcd-api.md.
 */

import { different, notSupported } from './exceptions.ts';
import { fieldsOf, innerMessages, rpcs } from './fields.ts';

const head = `# etcd's API, field by field

Use this page to check whether a call that your program makes works on Quorate. It names all RPCs of
etcd 3.7. Each of their fields works as in etcd, unless the page has a note on that field.
Another page lists the [general differences from etcd](etcd.md#differences).

<!-- test/integration/etcd/api-page/api-page.long.test.ts writes this page, with REWRITE=1. -->

Tests use every field that works, and compare many calls with a running etcd 3.5. The
[features that are new in etcd 3.6 and 3.7](etcd.md#etcd-36-and-37) follow etcd's source code, but
were not compared with a running etcd. One of them is \`RangeStream\`, which the API server of
Kubernetes 1.37 uses. Tests compare that call only with Quorate's own \`Range\`. Quorate has not
been tested with Kubernetes 1.37, or with version 3.7 of etcd's client for Go.
`;

/**
 * Lists the names, and those of their fields that differ from etcd.
 * @param messagesOf the request and response, or one message
 */
function section(title: string, names: readonly string[], messagesOf: (name: string) => string[]) {
  const notes = new Map<string, string[]>();
  for (const message of names.flatMap(messagesOf)) {
    for (const name of fieldsOf(message).keys()) {
      const field = `${message}.${name}`;
      const note =
        field in notSupported ? `Not supported. ${notSupported[field]}` : different[field];
      if (note !== undefined) notes.set(note, [...(notes.get(note) ?? []), field]);
    }
  }
  const list = [...notes].map(([note, fields]) => `- \`${fields.join('`, `')}\`: ${note}\n`);
  const start = `\n## ${title}\n\n\`${names.join('`, `')}\`\n`;
  return list.length > 0 ? `${start}\n${list.join('')}` : start;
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
    return section(service, names, ofRpc);
  });
  return [head, ...services, section('Messages inside others', inner, (name) => [name])].join('');
}
