/**
 * Calls each RPC of etcd's API with each of its fields, on Quorate and on etcd, and compares the
 * answers. It uses the JSON gateway, which shows the names of the fields.
 * docs/reference/etcd-api.md is made from the fields that were used; REWRITE=1 writes it.
 */

import { readFileSync, writeFileSync } from 'node:fs';
import { createInterface } from 'node:readline';
import { Readable } from 'node:stream';
import { isDeepStrictEqual } from 'node:util';
import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { RealEtcd, testWithEtcd } from '../../../support/etcd/real-etcd.ts';
import { createTestServer } from '../../../support/server/test-server.ts';
import { withDirectory } from '../../../support/server/with-directory.ts';
import { callEverything, type Gateway, type Json } from './calls.ts';
import { neverSet, ofVersion, testedElsewhere, varying } from './exceptions.ts';
import { fieldsOf, rpcs } from './fields.ts';
import { pageOf } from './page.ts';

const page = 'docs/reference/etcd-api.md';

/** Makes calls, and notes their answers and the fields that they have used. */
class Recorder implements Gateway {
  token = '';
  readonly answers: { readonly rpc: string; readonly messages: readonly unknown[] }[] = [];
  readonly used = new Set<string>();
  readonly #address: string;
  readonly #isQuorate: boolean;

  constructor(address: string, isQuorate: boolean) {
    this.#address = address;
    this.#isQuorate = isQuorate;
  }

  readonly ask = async (rpc: string, request: Json = {}, count = 1): Promise<Json> => {
    const url = `http://${this.#address}/v3/${rpcs.find(({ name }) => name === rpc)?.path}`;
    const headers = this.token === '' ? {} : { authorization: this.token };
    const { ok, body } = await fetch(url, {
      method: 'POST',
      headers,
      body: JSON.stringify(request),
    });
    const input = Readable.fromWeb(body as never);
    const messages: Json[] = [];
    for await (const line of createInterface({ input })) {
      const json = JSON.parse(line) as Json;
      messages.push(ok ? (json['result'] ?? json) : { code: json['code'], text: json['message'] });
      if (messages.length === count) break;
    }
    input.destroy();
    this.#comparable(rpc, request);
    const type = `${rpc}Response`;
    this.answers.push({ rpc, messages: messages.map((m) => (ok ? this.#comparable(type, m) : m)) });
    return messages.at(-1) ?? {};
  };

  /** Notes the fields of a message. @returns what must be the same on both servers */
  #comparable(message: string, json: Json): Json {
    const [fields, result] = [fieldsOf(message), {} as Json];
    for (const [name, value] of Object.entries(json)) {
      const [field, type] = [`${message}.${name}`, fields.get(name)];
      assert.ok(fields.has(name), `etcd 3.7 has no ${field}`);
      this.used.add(field);
      const pattern = ofVersion[field];
      const text = typeof value === 'string' ? value : JSON.stringify(value);
      if (pattern !== undefined) assert.ok(!this.#isQuorate || pattern.test(text), field);
      else if (type === undefined) result[name] = varying.includes(field) ? 'set' : value;
      else result[name] = [value].flat().map((inner) => this.#comparable(type, inner));
    }
    // etcd sorts members by their random ids.
    result['members']?.sort((one: Json) => (one['isLearner'] ? 1 : -1));
    return result;
  }
}

testWithEtcd(`each field has the answers of etcd, and ${page} says so`, () =>
  withDirectory(async (directory) => {
    await using etcd = await RealEtcd.start(`${directory}/etcd`);
    const options = { id: 'default', listen: '127.0.0.1:0', data: `${directory}/quorate` };
    await using server = await createTestServer({ ...options, mdns: false });
    const ours = new Recorder(server.addresses[0] as string, true);
    const theirs = new Recorder(etcd.address, false);
    await Promise.all([ours, theirs].map(callEverything));
    const differences = ours.answers.flatMap((answer, at) => {
      const both = [answer, theirs.answers[at]];
      return isDeepStrictEqual(answer, both[1]) ? [] : both.map((one) => JSON.stringify(one));
    });
    assert.not(differences.length, `Quorate, then etcd:\n${differences.join('\n')}`);
    for (const field of neverSet) assert.not(theirs.used.has(field), `etcd sets ${field}`);
    for (const [field, [file, name]] of Object.entries(testedElsewhere)) {
      const code = readFileSync(file, 'utf8').split(name)[1]?.split(/^test/m)[0] ?? '';
      assert.match(code, field.split('.')[1] ?? '', `${file} does not test ${field}`);
    }
    const text = pageOf(new Set([...ours.used, ...neverSet, ...Object.keys(testedElsewhere)]));
    if (process.env['REWRITE'] === '1') writeFileSync(page, text);
    assert.fixture(readFileSync(page, 'utf8'), text, `${page} is out of date: use REWRITE=1`);
  }),
);

test.run();
