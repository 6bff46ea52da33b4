/**
 * Two ClickHouse servers replicate a table, and detect a repeated insert, before and after a
 * failover.
 */

import * as fs from 'node:fs';
import { join } from 'node:path';
import * as assert from 'uvu/assert';
import { freePort } from '../../support/process/free-port.ts';
import type { Check, Stage } from '../stage.ts';
import { sources } from './programs.ts';

const program = join(sources, 'clickhouse/usr/sbin/clickhouse-server');

/** Starts a server. @returns a function that runs a statement on it */
async function startReplica(stage: Stage, name: string) {
  const port = await freePort();
  const nodes = stage.servers.all.map((server) => {
    return `<node><host>127.0.0.1</host><port>${server.port}</port></node>`;
  });
  const settings = `<yandex>
    <logger><console>1</console><level>information</level></logger>
    <listen_host>127.0.0.1</listen_host>
    <http_port>${port}</http_port>
    <tcp_port>${await freePort()}</tcp_port>
    <interserver_http_host>127.0.0.1</interserver_http_host>
    <interserver_http_port>${await freePort()}</interserver_http_port>
    <path>${stage.path(name)}/</path>
    <mark_cache_size>5368709120</mark_cache_size>
    <zookeeper>${nodes.join('')}</zookeeper>
    <profiles><default/></profiles>
    <quotas><default/></quotas>
    <users><default>
      <password/><networks><ip>127.0.0.1</ip></networks>
      <profile>default</profile><quota>default</quota>
    </default></users>
  </yandex>`;
  fs.writeFileSync(stage.path(`${name}.xml`), settings);
  stage.start(name, [program, `--config-file=${stage.path(`${name}.xml`)}`]);
  const sql = async (body: string): Promise<string> => {
    const response = await fetch(`http://127.0.0.1:${port}/`, { method: 'POST', body });
    const text = await response.text();
    if (!response.ok) throw new Error(text);
    return text;
  };
  await stage.until(name, async () => (await sql('select 1')) === '1\n');
  const engine = `ReplicatedMergeTree('/tables/orders', '${name}') order by id`;
  await sql(`create table orders (id UInt32) engine = ${engine}`);
  return sql;
}

export const clickhouse: Check = {
  needs: [program],
  run: async (stage) => {
    const both = [await startReplica(stage, 'first'), await startReplica(stage, 'second')] as const;
    const [first, second] = both;
    // A replica rejects inserts while it opens a new session. It applies a repeated one once.
    const insert = (sql: typeof first, id: number) =>
      stage.until(
        `insert ${id}`,
        async () => (await sql(`insert into orders values (${id})`)) === '',
      );
    const untilBoth = async (statement: string, expected: string): Promise<void> => {
      for (const sql of both)
        await stage.until(statement, async () => (await sql(statement)) === expected);
    };
    const ids = 'select id from orders order by id';
    await insert(first, 1);
    await untilBoth(ids, '1\n');
    await stage.withoutLeader(async () => {
      await insert(second, 1);
      await insert(second, 2);
      await insert(first, 3);
      await untilBoth(ids, '1\n2\n3\n');
    });
    await stage.until(
      'a mutation',
      async () => (await first('alter table orders delete where id = 2')) === '',
    );
    await untilBoth(ids, '1\n3\n');
    assert.is(
      await second('select total_replicas, active_replicas from system.replicas'),
      '2\t2\n',
    );
    return 'two replicas had the same rows, each once, after the leader was killed';
  },
};
