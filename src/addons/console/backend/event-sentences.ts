/**
 * Turns an event of the server's log into sentences for the console's timeline. Most log messages
 * are sentences already, and some of their fields are prose. The tables here have the rest.
 *
 * Invariant: no field is shown with its name. test/integration/console/timeline.long.test.ts finds
 * each event that the source logs, and fails if the event has no sentence.
 */

import type { LogFields } from '../../../core/base/log.ts';
import { durationText, sizeText } from '../../../core/base/text/units.ts';

/** The log fields that are shown as sentences of their own, unless the event's template uses
 * them. */
const proseFields = ['reason', 'finding', 'rule', 'error', 'errors', 'used', 'todo'];

/**
 * The sentences that the timeline shows in place of a log message. `{name}` stands for a field of
 * the event. The first sentence is the heading, by which floods are counted, so it must have no
 * field that an outsider can choose.
 */
export const rewordings: Readonly<Record<string, string>> = {
  // Members
  'a member is suspected to be dead': '{server} is suspected. It did not answer {by}.',
  'a member was declared dead': '{server} has failed. It did not refute the suspicion of {by}.',
  'a suspected member is alive': '{server} answers again.',
  'member declared dead': 'The leader counts {member} as dead. {evidence}.',
  'a stopped member has not come back': '{member} was stopped, and has not come back.',
  'member is unhealthy': '{member} is unhealthy. {evidence}.',
  'member is healthy again': '{member} is healthy again.',
  'failure detection paused': 'The leader has paused the detection of failures.',
  'another server suspected this one, which reported that it is alive':
    'This server has refuted a suspicion. It came from {by}.',
  'a server rejected the connection from this one':
    'This server was rejected by another server. That server is at {address}.',
  'handshake rejected': 'A server was rejected. It calls itself {server}.',
  'unreadable message dropped': 'A message of another server could not be read.',
  // Leaders and replication
  'leadership transferred': '{to} has taken over. {reason}.',
  'leadership not transferred': 'The leader could not hand over. {reason}. But {error}.',
  'transfer given up': 'The leader has given up handing over to {server}.',
  'transfer ignored': 'This server did not take over from {server}.',
  'stepped down': 'This server is no longer the leader.',
  'still no leader': 'There is still no leader. There has been none for {forMillis}.',
  'no leader; looking for the other members':
    'This server looks for a leader among the other members. It asks {addresses}.',
  'no leader: clients were sent to other servers':
    'This server has sent its clients to others. It knows no leader.',
  'from now on, start this server with peers':
    'This server should be started with peers from now on. Its command is: {command}.',
  'message astray': 'This server got a message that was not meant for it.',
  'malformed append': 'This server got invalid log entries from {server}.',
  'impossible answer': 'This server got an impossible answer from {server}.',
  'second leader in a term': 'A second server claims to lead. Both claim the term {term}.',
  'own data lost': 'This server has lost log entries that it had acknowledged.',
  'follower lost data': 'A member has lost log entries that it had acknowledged.',
  // Snapshots and backups
  'sending a snapshot': 'This server is sending a snapshot to {to}.',
  'snapshot sent': 'A snapshot was sent to {to}. Sending {bytes} took {millis}.',
  'snapshot not sent': 'A snapshot could not be sent to {to}.',
  'snapshot failed': 'A snapshot did not reach {server}.',
  'receiving a snapshot': 'This server is receiving a snapshot.',
  'migrating the data directory': 'This server is migrating its data. It has done {percent}%.',
  'verifying the snapshot': 'This server is verifying the snapshot that it has received.',
  'snapshot received': 'This server has received a snapshot. Receiving {bytes} took {millis}.',
  'snapshot not received': 'This server could not receive a snapshot.',
  'snapshot installed': 'This server has installed a snapshot. That took {millis}.',
  'snapshot not installed': 'This server could not install a snapshot.',
  'damaged records were not sent': 'Damaged records were not sent with a snapshot.',
  'old snapshot could not be removed': 'An old snapshot could not be removed.',
  'backups fail': 'The backups fail.',
  'backups work again': 'The backups work again.',
  'restoring from the backups': 'This server is restoring its data from the backups.',
  'restored from the backups': 'This server has restored its data from the backups.',
  'backups have disappeared from the store':
    'Backups have disappeared from the store. A new full backup follows.',
  'a full backup has failed': 'A full backup has failed. It will be taken again.',
  'the store of the backups has no conditional writes':
    'The store of the backups has no conditional writes. A restore by restore-from relies on its listings.',
  'old backups could not be deleted': 'Old backups could not be deleted.',
  // Joining and creating a cluster
  'looking for a cluster to join': 'This server looks for a cluster to join.',
  'not in a cluster yet; still looking':
    'This server is not in a cluster yet. It waits for {waitingFor}.',
  'found addresses of peers': 'This server has found addresses of peers. They are {addresses}.',
  'cannot get addresses of peers; asking again': 'This server cannot get addresses of peers.',
  'joining the cluster that mDNS found':
    'This server joins a cluster that mDNS found. It is {cluster}.',
  'joining the cluster of the peers':
    'This server joins the cluster of its peers. It is {cluster}.',
  'joining the cluster that misses this server':
    'This server joins the cluster that misses it. It is {cluster}.',
  'found no other cluster; creating one':
    'This server has found no other cluster, and creates one. To join one instead, {toJoin}.',
  'found another cluster; giving up the unused one':
    'This server gives up its unused cluster. It has found {cluster}.',
  'giving up the unused cluster, because this server has peers':
    'This server gives up its unused cluster, because it has peers.',
  'taking the name of the cluster of the peers':
    'This server takes the name of the cluster of its peers. It is {cluster}.',
  'asking the peers for a cluster; if they are in none, one is created':
    'This server asks its peers for a cluster. If they are in none, it creates one.',
  'no peer has answered from a cluster; creating one, as --leader asks':
    'No peer has answered from a cluster, so this server creates one, as --leader asks.',
  'asking to join': 'This server asks to join. It asks {server}.',
  'joined the cluster': 'This server has joined the cluster. It is member {memberId}.',
  'catching up': 'This server is catching up.',
  'caught up with the cluster': 'This server has caught up with the cluster.',
  'creating a cluster together with others': 'This server is creating a cluster with others.',
  'continuing to create a cluster':
    'This server continues to create a cluster. Its first members are {bootstrapMembers}.',
  'bootstrap record rejected': 'This server has rejected an offer to create a cluster.',
  'the bootstrap record is not valid any more; looking for bootstrap members again':
    'This server begins again to create a cluster.',
  'created a new, empty cluster':
    'A new, empty cluster was created. Its first members are {bootstrapMembers}.',
  'creating a second cluster of this name instead of joining the first':
    'This server creates a second cluster of this name. The first is {cluster}. To join, {toJoin}.',
  'restored; looking for other restored servers':
    'This server was restored from a backup. It waits for {waitingFor}.',
  'started the restored cluster': 'The restored cluster has started.',
  // The disk
  'reading the log': 'This server is reading its log.',
  'reading the snapshot': 'This server is reading its snapshot.',
  'applying the log': 'This server is applying its log.',
  'building the store from the log': 'This server builds its store from the log.',
  'verifying the store': 'This server is verifying its store.',
  'verifying the store, because this server keeps crashing':
    'This server verifies its store, because it keeps crashing.',
  'damage found on the disk': 'Damage was found on the disk. It is in {file}.',
  'writing the log failed': 'The log could not be written.',
  'log not compacted': 'The log could not be compacted.',
  'log segments not cleaned': 'Segments of the log could not be cleaned.',
  'log set aside': 'The log was set aside. It is now in {log}.',
  'no leader found yet; still asking': 'This server has found no leader yet. It asks {addresses}.',
  'compacted the history of keys, because space is short':
    'The history of keys was compacted, because space is short. It begins at revision {revision}.',
  'address book not saved': 'The addresses of the other servers could not be saved.',
  'address book unreadable, starting over': 'The saved addresses of servers could not be read.',
  'waiting a few seconds: another process may still use the data directory':
    'This server waits, because another process may still use the data directory.',
  'too many open files: disk access is paused; increase the limit (ulimit -n)':
    'Too many files are open, so disk access is paused. Increase the limit (ulimit -n).',
  // Clients
  'client rejected: too many client connections': 'A client was rejected: too many are connected.',
  'connections rejected: too many are open': 'Connections were rejected: too many are open.',
  'connections rejected: they have no valid secret, certificate or login':
    'Connections with a wrong secret or certificate were rejected. The last came from {last}.',
  'connections without credentials were not served':
    'Connections without credentials were not served. The last came from {last}.',
  'znodes exceed their soft quota': 'Znodes exceed their soft quota. It is set on {path}.',
  'lines of the audit log were lost': 'Lines of the audit log were lost. Their number is {lines}.',
  'read the list of revoked certificates': 'The list of revoked certificates was read.',
  'closed a connection, because its certificate was revoked':
    'A connection was closed, because its certificate was revoked. It came from {remote}.',
  // These name their server, or equal requests at two servers would be merged into one event.
  'an operator uses the console':
    'An operator asked to {request}. They used the console of this server, from {from}.',
  'a request from the console has failed': 'The request to {request} has failed at this server.',
  // The process
  listening: 'This server has started. It listens at {addresses}.',
  'serving metrics, health and status over HTTP':
    'This server serves metrics, health and status. It does so at {address}.',
  stopping: 'This server is stopping.',
  'stopped before it had started': 'This server was stopped during its start.',
  'settings reloaded': 'The settings were reloaded. These have changed: {changed}.',
  'settings not reloaded: the old ones remain active': 'The settings could not be reloaded.',
  'setting not changed': 'The setting {setting} could not be changed.',
  'these settings change at the next restart':
    'Some settings change only at the next restart. They are {settings}.',
  'traces are on': 'This server sends traces.',
  'traces are lost: check the collector and its OTEL_* variables':
    'Traces are lost. Check the collector and its OTEL_* variables.',
  'systemd was not notified': 'This server could not notify systemd.',
  'certificates renewed': 'The certificates were renewed. They are valid until {validTo}.',
};

/** Sentences that the timeline adds to log messages which are shown unchanged, by message. */
export const details: Readonly<Record<string, string>> = {
  'there is a leader again': '{leader} leads, after {afterMillis} without one.',
  'the state of a member differs from the majority':
    'The state of {server} differs at log entry {index}.',
  'all members support this version of the state machine': 'It is version {version}.',
  'a copy of the data directory of this server was rejected': '{server} has rejected it.',
  'the disk is slow': 'A write took {writeMillis}.',
  'the disk has space again': 'It was full for {fullForMillis}.',
  'an incomplete write at the end of the log was removed': 'It had {bytes}, and is kept in {file}.',
  'the store has a full backup': 'It was taken at {takenAt}.',
  'the certificate of a client expires soon':
    'It belongs to {subject}, and is valid until {validTo}.',
  'a login has failed': 'Its address and user were {attempt}.',
  'a ZooKeeper client has seen the data of another cluster: restart the client':
    'Its address is {client}.',
  'an operator has disconnected a client': 'It was {client}, at this server. Its user was {user}.',
};

/** The heading of an event, without a full stop, and its other sentences. A sentence is left out if
 * the event lacks one of its fields. */
export function describeEvent(message: string, fields: LogFields): readonly [string, string] {
  const isReworded = Object.hasOwn(rewordings, message);
  const template = (isReworded ? rewordings[message] : details[message]) ?? '';
  const templates = template.split(/(?<=\.) /).filter((one) => one !== '');
  const textOf = (name: string): string => formatField(name, fields[name]);
  const fill = (one: string): string =>
    one.replace(/\{(\w+)\}/g, (_, name: string) => textOf(name) || 'another server');
  const heading = isReworded ? fill(templates.shift() ?? '').slice(0, -1) : capital(message);
  const complete = templates.filter((one) => fieldsIn(one).every((name) => textOf(name) !== ''));
  const prose = proseFields
    .filter((name) => !template.includes(`{${name}}`) && textOf(name) !== '')
    .map((name) => `${capital(textOf(name))}.`);
  return [heading, [...complete.map(fill), ...prose].join(' ')];
}

/** The names of the fields that a template needs. */
export function fieldsIn(template: string): readonly string[] {
  return template.match(/(?<=\{)\w+(?=\})/g) ?? [];
}

/** Formats a field of a log event as text; empty: the event lacks the field. The end of the field's
 * name gives its unit, as in `forMillis`. */
function formatField(name: string, value: unknown): string {
  if (value === null || value === undefined) return '';
  if (typeof value === 'number' && /millis$/i.test(name)) return durationText(value);
  if (typeof value === 'number' && /bytes$/i.test(name)) return sizeText(value);
  // An error may come with its stack trace, which is cut off because it is only for the log.
  return [value]
    .flat()
    .join(', ')
    .replace(/\n +at .*/s, '')
    .replace(/\.$/, '');
}

/** Capitalises the first letter, unless the text begins with a name, a path or an address. */
function capital(text: string): string {
  return /^\S*[\d_.=/A-Z-]/.test(text) ? text : text.charAt(0).toUpperCase() + text.slice(1);
}
