/**
 * Answers the console's own queries about the servers, the users and the past of a key.
 */

import { ownMember } from '../../../core/wire/status/fit-members.ts';
import type {
  ConsoleDefinition,
  LoadRequest,
  LoadResponse,
  TimelineRequest,
  TimelineResponse,
  Versions_Version,
} from '../../../proto/generated/quorate/console/v1/console.ts';
import type { Handlers } from '../../../service/api/auth/guarded-calls.ts';
import { statusFor } from '../../../service/api/common/api.ts';
import {
  type BrowsingDeps,
  browsing,
  nameOf,
  rowsMax,
} from '../../../service/api/quorate/methods/browsing.ts';
import type { MemberAnswers } from '../../../service/api/quorate/methods/member-calls.ts';
import type { ReplicaApi } from '../../../service/serving/api.ts';
import { authReport } from '../../../service/state/commands/auth-commands.ts';
import { clusterLoad } from './cluster-load.ts';
import type { Library } from './library.ts';
import { type LoadHistory, stepFor } from './load-history.ts';
import { clusterEvents } from './timeline.ts';

/** Handlers for a subset of the methods of the console's gRPC service. */
export type ConsoleMethods = Partial<Handlers<ConsoleDefinition>>;

/** The dependencies of the handlers of the console's queries. */
export interface QueryDeps extends BrowsingDeps {
  readonly load: LoadHistory;
  readonly library: Library;
  readonly mayWrite: boolean;
}

/** The calls that ask every member of the cluster, and collect the answers. */
export interface MemberCalls {
  load(request: LoadRequest): Promise<MemberAnswers<LoadResponse>>;
  timeline(request: TimelineRequest): Promise<MemberAnswers<TimelineResponse>>;
}

/** The most waiting servers that are shown. Anyone on the network can pretend to be one. */
const waitingShownMax = 16;

/** The size of the stored data, bytes; null: the size has no limit, and so is not measured. */
export function dataBytesOf(replica: ReplicaApi): number | null {
  return replica.usages().find(({ name }) => name === 'state')?.used ?? null;
}

/** The kinds of outages in which leases are still renewed, and still end. */
const partialOutages = ['limit', 'raised'];

/** Why this server may not have applied the newest writes; empty: it keeps up. */
export function oldBecause({ replica, local }: QueryDeps['authorizer']): string {
  const status = replica.status();
  if (status.leader === null) return 'has no leader';
  if (ownMember(status)?.disk === 'full') return 'has a full disk';
  const outages = status.verdict.findings.filter(({ severity }) => severity === 'outage');
  if (outages.some(({ kind }) => !partialOutages.includes(kind))) return 'gets no writes';
  return local.isCatchingUp || ownMember(status)?.problem === 'behind' ? 'is catching up' : '';
}

/**
 * The handlers of the console's queries, by method name. The console admits only root in any case.
 * The permission rule `user` marks methods that show no stored data, and so need not wait until the
 * server has caught up.
 */
export function consoleMethods(deps: QueryDeps, ask: MemberCalls) {
  const { load, mayWrite } = deps;
  return {
    getOverview: browsing(deps, 'user', (_, { replica }, call) => ({
      ...replica.details(),
      status: statusFor(replica, call.client, true),
      znodes: replica.znodes?.zxid ? replica.znodes.tree.totals.count : 0,
      dataBytes: dataBytesOf(replica),
      mayWrite,
      oldBecause: oldBecause(deps.authorizer),
    })),
    getTimeline: browsing(deps, 'user', async ({ limit }) => {
      const { answers, missing } = await ask.timeline({ limit });
      const waiting = new Map(
        answers.flatMap((one) => one.waiting).map((one) => [one.address, one]),
      );
      return {
        events: clusterEvents(answers.flatMap(({ events }) => events)).slice(-limit),
        missing,
        waiting: [...waiting.values()].slice(0, waitingShownMax),
      };
    }),
    getLoad: browsing(deps, 'user', async ({ minutes }) => {
      const step = stepFor(minutes);
      const { answers, missing } = await ask.load({ minutes, step });
      const silent = missing.map(({ server }) => server);
      return { ...clusterLoad(answers, silent, step), missing };
    }),
    getUsers: browsing(deps, 'root', (_, { state }) => authReport(state.auth.state)),

    getVersions: browsing(deps, 'root', ({ key }, { state, clock }) => {
      const { reader, history, compactedRevision } = state.keyChanges;
      const versions: Versions_Version[] = [];
      let hasOlder = false;
      for (const one of reader.versionsOf(nameOf(key), history.positionOf(compactedRevision + 1))) {
        const { modRevision: revision, version, valueBytes } = one;
        if (version === 0 && revision <= compactedRevision) continue;
        const written = load.timeOf(revision, clock.wallMillis());
        hasOlder = version !== 1;
        versions.push({ revision, bytes: version > 0 ? valueBytes : null, written });
        if (versions.length === rowsMax) break;
      }
      return { versions, hasOlder, compactedRevision };
    }),
  } satisfies ConsoleMethods;
}
