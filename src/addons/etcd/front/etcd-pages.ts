/**
 * etcd's pages for its version and for health checks. Source: its file `etcdhttp/health.go`.
 */

import { type Page, whyNotServing } from '../../../service/api/common/api.ts';
import type { EtcdContext } from './etcd-context.ts';
import { etcdMinorVersion, etcdVersion } from './etcd-version.ts';
import { alarmsOf } from './maintenance-service.ts';

type Pages = Record<string, (query: URLSearchParams) => Page>;

const versions = {
  etcdserver: etcdVersion,
  etcdcluster: etcdMinorVersion,
  storage: etcdMinorVersion,
};

/** Creates etcd's HTTP pages for the version and for health checks, by path. */
export function etcdPages(context: EtcdContext): Readonly<Pages> {
  const { replica } = context;
  const alarms = () => (replica.state === null ? [] : alarmsOf(context).map(({ type }) => type));
  return {
    '/version': () => ({ status: 200, body: versions }),
    '/health': (query) => {
      const alarm = alarms().find((type) => !query.getAll('exclude').includes(type));
      // Liveness probes ask with `serializable=true`. They must pass without a leader, because a
      // restart would not help the server.
      const why = query.get('serializable') === 'true' ? null : whyNotServing(context);
      const reason = alarm === undefined ? healthReason(why) : `ALARM ${alarm}`;
      return { status: reason === '' ? 200 : 503, body: { health: `${reason === ''}`, reason } };
    },
    ...checks('/livez', { serializable_read: () => null }),
    ...checks('/readyz', {
      data_corruption: () => (alarms().includes('CORRUPT') ? 'alarm activated: CORRUPT' : null),
      serializable_read: () => null,
      linearizable_read: () => whyNotServing(context),
      // This check always passes: Quorate's learners serve clients, unlike etcd's.
      non_learner: () => null,
      // etcd has no such check. It reports a server that an operator has drained for maintenance,
      // or that is stopping, as not ready.
      not_drained: () => {
        if (replica.isStopping) return 'this server is stopping';
        return replica.isDrained ? 'this server is drained' : null;
      },
    }),
  };
}

/** Words the reason for a failed health check as etcd does, whose check first looks for a leader
 * and then reads. Returns an empty string for a healthy server. */
function healthReason(why: ReturnType<typeof whyNotServing>): string {
  if (why === null) return '';
  return why === 'no leader' ? 'RAFT NO LEADER' : `RANGE ERROR:${why}`;
}

/** Creates a page at `path` that runs all health checks, and a page below `path` for each single
 * check.
 * @param errors the checks by name; each returns why it fails, or null */
function checks(path: string, errors: Readonly<Record<string, () => string | null>>): Pages {
  const pageOf = (names: readonly string[], query: URLSearchParams): Page => {
    const lines = names.map((name) => {
      const error = errors[name]?.() ?? null;
      return error === null ? `[+]${name} ok` : `[-]${name} failed: ${error}`;
    });
    if (lines.some((line) => line.startsWith('[-]')))
      return { status: 503, body: lines.join('\n') };
    return { status: 200, body: [...(query.has('verbose') ? lines : []), 'ok'].join('\n') };
  };
  const all = Object.keys(errors);
  const pages: Pages = {
    [path]: (query) =>
      pageOf(
        all.filter((name) => !query.getAll('exclude').includes(name)),
        query,
      ),
  };
  for (const name of all) pages[`${path}/${name}`] = (query) => pageOf([name], query);
  return pages;
}
