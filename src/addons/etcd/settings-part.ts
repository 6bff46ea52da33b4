/**
 * The settings of etcd's API.
 */

import * as v from 'valibot';
import { commandBytesMax, keyHistorySetting } from '../../core/base/limits.ts';
import { mebibyte, parseDuration } from '../../core/base/text/units.ts';
import { addressOf } from '../../service/api/common/announced-members.ts';
import { txnOpsMax } from '../../service/model/limits.ts';
import { dayMillis, setting, type ValuesOf } from '../../service/server/settings/setting.ts';
import {
  duration,
  listeners,
  listOf,
  oneOf,
  quoting,
  type SettingKind,
  size,
  whole,
  yesOrNo,
} from '../../service/server/settings/setting-kinds.ts';
import type { SettingsPart } from '../../service/server/settings/settings-part.ts';
import { listingLimits } from '../../service/state/commands/cluster-commands.ts';

/** The default port of etcd. */
const etcdPort = 2379;

/** The kind of `auto-compaction-retention`: a number or a time. The value stays text, because
 * `auto-compaction-mode` decides what a number means. */
const retention: SettingKind<string> = {
  placeholder: 'n',
  schema: quoting(
    'is not a number, or a time such as 30m',
    v.custom<string>((text) => parseDuration(String(text), 1) !== null),
  ),
};

const url = v.pipe(
  v.string(),
  v.maxBytes(listingLimits.urlBytes),
  v.check((text) => addressOf(text) !== null),
);

/** A list of URLs that etcd's clients get from `MemberList`. */
const urls = listOf(
  { placeholder: 'url', schema: quoting('is not a URL such as http://10.0.0.4:2379', url) },
  listingLimits.urls,
  'URLs',
);

const settings = {
  etcdListen: setting(listeners(etcdPort), [], {
    help: "also serve [etcd's API](etcd.md), [gRPC and JSON](grpc.md) at this address, such as `:2379`",
    details: 'The default host is 127.0.0.1',
  }),
  oldEtcdClients: setting(yesOrNo, 'no', {
    help: "also serve [Go's etcd clients 3.4 and 3.5.0](../guides/troubleshooting.md#an-old-etcd-client-fails)",
    details: 'All calls over HTTP/2 then cost more CPU time',
  }),
  watchProgressNotifyInterval: setting(duration(100, dayMillis), '10m', {
    help: 'time between progress notifications for watches that ask for them',
  }),
  advertiseClientUrls: setting(urls, [], {
    help: "client URLs that [etcd's `MemberList`](etcd.md#members) shows",
    byDefault: 'derived from `etcd-listen` and `advertise`',
  }),
  advertisePeerUrls: setting(urls, [], {
    help: "peer URLs that [etcd's `MemberList`](etcd.md#members) shows",
    byDefault: 'derived from `advertise`',
  }),
  maxTxnOps: setting(whole(1, txnOpsMax), '128', {
    help: "maximum number of operations in one of etcd's transactions",
  }),
  maxRequestBytes: setting(size(1, commandBytesMax), '1.5MiB', {
    help: "largest write through etcd's API",
  }),
  autoCompactionMode: setting(oneOf('mode', ['periodic', 'revision']), 'periodic', {
    help: 'whether the leader compacts the history of keys by age or by number of revisions',
  }),
  autoCompactionRetention: setting(retention, '0', {
    help: 'how much history of keys an automatic compaction keeps; 0: do not compact',
    details:
      'If `auto-compaction-mode` is `periodic`, give a time such as `30m`, or a number of hours. ' +
      'If it is `revision`, give a number of revisions',
  }),
  historyMib: setting(size(keyHistorySetting.least, keyHistorySetting.most, mebibyte), null, {
    help: 'initial [size limit of the history](etcd.md#history) of keys',
    details:
      'If `history-mib` has not been set in the [membership policy](#membership-policy), ' +
      'the leader copies this setting into the policy. ' +
      'To change the limit after that, use `quorate policy set`',
    byDefault: `the policy's value, which is ${keyHistorySetting.initial} MiB by default`,
  }),
};

type Values = ValuesOf<typeof settings>;

/** etcd's part of a server's settings. */
export const etcdSettings: SettingsPart<typeof settings> = {
  heading: "etcd's API",
  settings,
  listeners: ({ etcdListen }: Values) => ({ 'etcd-listen': etcdListen }),
  // etcd's client URLs serve every account. Its peer port, which is our main port, does not.
  forAnyAccount: ({ asEtcd, etcdListen }: Values & { readonly asEtcd: boolean }) =>
    asEtcd ? etcdListen : [],
  validate: ({ autoCompactionMode, autoCompactionRetention }: Values) =>
    autoCompactionMode === 'revision' && /\D/.test(autoCompactionRetention)
      ? ['auto-compaction-retention: with mode revision, give a number of revisions']
      : [],
};
