/**
 * A model of the replicated machine, as simple as possible: lists and maps without sharing. It
 * applies each committed command once, and keeps the state of every key and stream at every
 * revision. So any read can be checked by the times of its request and answer.
 */

import { firstVersion } from '../../../src/core/machine/versions.ts';
import type { Index } from '../../../src/core/raft/types.ts';
import type { LeaseId } from '../../../src/service/model/lease-id.ts';
import type { ChangeAuth } from '../../../src/service/state/commands/auth-commands.ts';
import type { SetPolicy } from '../../../src/service/state/commands/cluster-commands.ts';
import type {
  Append,
  ApplyMeta,
  ChangeStream,
  Command,
  CommandOf,
  DeleteStream,
  Reply,
  WriteOnce,
} from '../../../src/service/state/commands/commands.ts';
import type { GroupCommand } from '../../../src/service/state/commands/group-commands.ts';
import type {
  AppendConditions,
  AppendOp,
  Claim,
  KeyCommand,
  WriteOp,
} from '../../../src/service/state/commands/key-commands.ts';
import type { LeaseCommand } from '../../../src/service/state/commands/lease-commands.ts';
import { KeyModel, type ModelChange } from '../../support/state/key-model.ts';
import { guest } from '../env/sim-client-stream.ts';
import { AuthModel } from './auth-model.ts';
import { DeadlineModel } from './deadline-model.ts';
import { GroupModel } from './group-model.ts';
import { LeaseModel } from './lease-model.ts';
import {
  type ModelCheckpoint,
  type ModelError,
  type ModelRecord,
  StreamModel,
} from './stream-model.ts';
import { WriteModel, type WriteResult, writeResult } from './write-model.ts';
import { ZnodeModel } from './znode-model.ts';

/** One state of a key. It lasts from `from` until the next state. */
export interface KeyState {
  readonly from: Index;
  readonly revision: number;
  /** Null: the key is deleted. */
  readonly value: string | null;
  readonly createRevision: number;
  readonly version: number;
}

/** A stream whose first records were trimmed because of their age. */
export interface Aged {
  readonly stream: string;
  /** Index of the youngest of these records. */
  readonly youngest: Index;
  readonly ageMillisMax: number;
}

interface Session {
  next: number;
  acknowledged: number;
  readonly replies: Map<number, string>;
  /** Its commands need the permission of the guest. Other callers are root. */
  readonly isGuest: boolean;
}

type OnceCommand =
  | Append
  | ChangeStream
  | DeleteStream
  | KeyCommand
  | CommandOf<'grantLease'>
  | CommandOf<'revokeLease'>
  | GroupCommand
  | ChangeAuth
  | CommandOf<'writeZnodes'>
  | WriteOnce;

/** A reply as a string. Equal replies have equal strings. Error messages are ignored. */
export function replyWord(reply: Reply): string {
  switch (reply.kind) {
    case 'session':
      return `session ${reply.session}`;
    case 'closed':
      return `closed ${reply.index}`;
    case 'appended':
      return `appended ${reply.firstSeq} ${reply.lastSeq} ${reply.index} ${reply.term}`;
    case 'put':
    case 'added':
    case 'deleted':
    case 'txn': {
      const { revision, index, term } = reply;
      return `${JSON.stringify(writeResult(reply))} ${revision} ${index} ${term}`;
    }
    case 'shared':
      return reply.replies.map(replyWord).join('; ');
    case 'compacted':
      return `compacted ${reply.revision} ${reply.index} ${reply.term}`;
    case 'policySet':
      return `policySet ${reply.index} ${reply.term}`;
    case 'authChanged':
      return `authChanged ${reply.error} ${reply.index} ${reply.term}`;
    case 'stateChecked':
      return `stateChecked ${reply.index} ${reply.term}`;
    case 'versionRaised':
      return `versionRaised ${reply.version} ${reply.index} ${reply.term}`;
    case 'streamChanged':
      return `streamChanged ${JSON.stringify(inOrder(reply.state))} ${reply.index} ${reply.term}`;
    case 'streamDeleted':
      return `streamDeleted ${reply.records} ${reply.index} ${reply.term}`;
    case 'leaseGranted':
      return `leaseGranted ${reply.lease} ${reply.ttlMillis} ${reply.index} ${reply.term}`;
    case 'leaseRevoked':
      return `leaseRevoked ${reply.keys} ${reply.revision} ${reply.index} ${reply.term}`;
    case 'leasesRenewed':
      return `leasesRenewed ${reply.ttls.join(',')} ${reply.index} ${reply.term}`;
    case 'leasesExpired':
      return `leasesExpired ${reply.leases} ${reply.leaseMillis} ${reply.index} ${reply.term}`;
    case 'delivered':
      return `delivered ${reply.seqs} ${reply.deliveries} ${reply.index} ${reply.term}`;
    case 'groupChanged':
      return `groupChanged ${reply.index} ${reply.term}`;
    case 'znodesWritten':
      return `znodesWritten ${reply.zxid} ${reply.index} ${reply.term}`;
    case 'rejected':
      return `rejected ${reply.error.code} ${reply.index} ${reply.error.expected ?? ''}`;
    default:
      throw new Error(`the model has no reply ${reply.kind}`);
  }
}

/** Converts bytes to text, one character per byte. */
export function textOf(bytes: Uint8Array): string {
  let text = '';
  for (let i = 0; i < bytes.length; i++) text += String.fromCharCode(bytes[i] as number);
  return text;
}

/** Sorts the fields of objects by name, so that equal states have equal JSON. */
function inOrder(value: unknown): unknown {
  if (Array.isArray(value)) return value.map(inOrder);
  if (value === null || typeof value !== 'object') return value;
  const rows = Object.entries(value).sort(([a], [b]) => (a < b ? -1 : 1));
  return Object.fromEntries(rows.map(([name, each]) => [name, inOrder(each)]));
}

const noConditions: AppendConditions = { expectSeq: null, fence: null, view: null };

/** The model of the machine. */
export class MachineModel {
  readonly streams = new Map<string, StreamModel>();
  readonly keys = new Map<string, KeyState[]>();
  readonly auth = new AuthModel();
  readonly leases = new LeaseModel();
  readonly store = new KeyModel(this.leases.leases);
  /** The streams that were deleted, with their names. The worlds give them no groups. */
  readonly deletedStreams: { readonly name: string; readonly stream: StreamModel }[] = [];
  readonly groups = new GroupModel(this.leases.leases, this.streams);
  readonly znodes = new ZnodeModel(this.leases, this.auth);
  /** For each entry that repeated an idempotency key, the entry whose reply it got. */
  readonly repeats = new Map<Index, Index>();
  /** The last entry that used up an idempotency key. */
  onceWritten: Index = 0;
  version = firstVersion;
  /** Number of appends that trimmed records because of retention. */
  retentionTrims = 0;
  /** The streams that the last entry trimmed because of age. */
  aged: readonly Aged[] = [];
  #policyIndex: Index = 0;
  /** Wall-clock time of the current entry, milliseconds. */
  #millis = 0;
  readonly #timeCheckpoints: ModelCheckpoint[] = [];
  readonly #idempotencyKeys = new DeadlineModel<{ readonly index: Index; readonly word: string }>();
  readonly #writes = new WriteModel(this, {
    fault: (op) => this.#validateAppend(op),
    append: (index, op) => this.#append(index, op),
  });
  readonly #sessions = new Map<number, Session>();
  /** The revision of the store after each entry. */
  readonly #revisionAt: number[] = [];
  /** The index of the entry that created each revision. */
  readonly #madeBy: Index[] = [];
  /** The same for each zxid. */
  readonly #zxidsMadeBy: Index[] = [0];

  get revision(): number {
    return this.store.revision;
  }

  /** The revision of the store after entry `index`. */
  revisionAt(index: Index): number {
    return this.#revisionAt[index] ?? 1;
  }

  /** The entry that created a revision of the store; 0: none. */
  indexOfRevision(revision: number): Index {
    return this.#madeBy[revision] ?? 0;
  }

  /** The entry that created a zxid; 0: none. */
  indexOfZxid(zxid: number): Index {
    return this.#zxidsMadeBy[zxid] ?? 0;
  }

  /** Applies an entry. @returns the expected reply as a string; null for no command. */
  apply({ index, term, timeMillis }: ApplyMeta, command: Command | null): string | null {
    this.leases.begin();
    this.aged = [];
    this.groups.delivered = [];
    this.#millis = timeMillis;
    const word = command === null ? null : this.#reply(index, term, command);
    if (command?.op === 'consume' || command?.op === 'txn') {
      for (const stream of this.streams.values()) stream.retain(index);
    }
    while (this.#zxidsMadeBy.length <= this.znodes.zxid) this.#zxidsMadeBy.push(index);
    this.#revisionAt[index] = this.revision;
    for (let made = this.revisionAt(index - 1) + 1; made <= this.revision; made++) {
      this.#madeBy[made] = index;
    }
    return word;
  }

  /** All records of a stream, including trimmed ones. */
  records(stream: string): readonly ModelRecord[] {
    return this.streams.get(stream)?.records ?? [];
  }

  /** Number of records that a stream had received after entry `index`. */
  lengthAt(stream: string, index: Index): number {
    return this.streams.get(stream)?.lengthAt(index) ?? 0;
  }

  #reply(index: Index, term: number, command: Command): string {
    if (command.op === 'shared') {
      return command.writes.map((write) => this.#reply(index, term, write)).join('; ');
    }
    if (command.op === 'registerSession' || command.op === 'registerCaller') {
      const isGuest = command.op === 'registerCaller' && command.caller.name === guest;
      this.#sessions.set(index, { next: 1, acknowledged: 1, replies: new Map(), isGuest });
      return `session ${index}`;
    }
    if (command.op === 'closeSession') {
      this.#sessions.delete(command.session);
      return `closed ${index}`;
    }
    if (command.op === 'raiseVersion') {
      this.version = Math.max(this.version, command.version);
      return `versionRaised ${this.version} ${index} ${term}`;
    }
    if (command.op === 'checkState') return `stateChecked ${index} ${term}`;
    if (command.op === 'setPolicy') return this.#setPolicy(index, term, command);
    if (command.op === 'renewLeases' || command.op === 'expireLeases') {
      return this.#lease(index, term, command);
    }
    if (command.op === 'giveUp') throw new Error('the cluster of the world was to be given up');
    if (
      command.op === 'setAlarm' ||
      command.op === 'setListings' ||
      command.op === 'editZnodes' ||
      command.op === 'putEach'
    ) {
      throw new Error(`no world sends ${command.op}`);
    }
    const { tag } = command;
    if (tag === null) return this.#do(index, term, command);
    const session = this.#sessions.get(tag.session);
    if (session === undefined) return `rejected SESSION_EXPIRED ${index} `;
    if (tag.sequence > session.next) return `rejected OUT_OF_ORDER ${index} ${session.next}`;
    if (tag.sequence < session.next) {
      if (tag.sequence < session.acknowledged) return `rejected REPLY_FORGOTTEN ${index} `;
      return session.replies.get(tag.sequence) as string;
    }
    // The library uses up the number of a failed write with an empty transaction.
    const isFiller = command.op === 'txn' && command.success.length === 0;
    const isDenied =
      session.isGuest &&
      !isFiller &&
      !this.auth.admitsGuest(command.op === 'append' ? 'streams' : 'keys');
    const word = isDenied ? `rejected PERMISSION_DENIED ${index} ` : this.#do(index, term, command);
    session.replies.set(tag.sequence, word);
    session.next += 1;
    session.acknowledged = Math.max(session.acknowledged, tag.acknowledgedBelow);
    return word;
  }

  /** All policies are accepted: the worlds contain no invalid ones. */
  #setPolicy(index: Index, term: number, { expectedIndex }: SetPolicy): string {
    if (expectedIndex !== null && expectedIndex !== this.#policyIndex) {
      return `rejected CONFLICT ${index} `;
    }
    this.#policyIndex = index;
    return `policySet ${index} ${term}`;
  }

  #lease(index: Index, term: number, command: LeaseCommand): string {
    const at = { index, term, revision: () => this.revision };
    const outcome = this.leases.do(at, command, (lease) => this.#deleteKeysOf(index, lease));
    if ('done' in outcome) {
      if (command.op === 'expireLeases') this.#expire(index, this.leases.uptimeMillis);
      return `${outcome.done} ${index} ${term}`;
    }
    return `rejected ${outcome.rejected} ${index} `;
  }

  /** Ends delays and idempotency keys, and trims old records. All count in uptime. */
  #expire(index: Index, millis: number): void {
    this.groups.expire(millis);
    this.#idempotencyKeys.expire(millis);
    this.#timeCheckpoints.push({ index, millis });
    const aged: Aged[] = [];
    for (const [stream, model] of this.streams) {
      const { firstSeq, retention } = model;
      model.expire(this.#timeCheckpoints);
      const last = model.records[model.firstSeq - 2];
      if (model.firstSeq === firstSeq || last === undefined) continue;
      aged.push({ stream, youngest: last.index, ageMillisMax: retention.ageMillisMax as number });
    }
    this.aged = aged;
  }

  #do(index: Index, term: number, command: OnceCommand): string {
    if (command.op === 'grantLease' || command.op === 'revokeLease') {
      return this.#lease(index, term, command);
    }
    if (command.op === 'changeAuth') {
      return `authChanged ${this.auth.change(index, command.change)} ${index} ${term}`;
    }
    if (command.op === 'deleteGroup') throw new Error('the model cannot delete a group');
    if (command.op === 'skipRevisions') throw new Error('the model cannot skip revisions');
    if (command.op === 'pauseGroup' || command.op === 'resumeGroup') {
      const exists = this.groups.setPaused(command, command.op === 'pauseGroup');
      return exists ? `groupChanged ${index} ${term}` : `rejected NOT_FOUND ${index} `;
    }
    if (command.op === 'consume') {
      const outcome = this.groups.consume(index, command);
      if ('done' in outcome) return `${outcome.done} ${index} ${term}`;
      return `rejected ${outcome.rejected} ${index} `;
    }
    if (command.op === 'writeZnodes') {
      for (const write of command.writes) this.znodes.apply(index, write);
      return `znodesWritten ${this.znodes.zxid} ${index} ${term}`;
    }
    if (command.op === 'writeOnce') return this.#writeOnce(index, term, command);
    if (command.op === 'deleteStream') return this.#deleteStream(index, term, command);
    if (command.op === 'changeStream') return this.#changeStream(index, term, command);
    if (command.op === 'compactKeys') {
      const done = this.store.compact(command.revision);
      if (done === 'compacted') return `compacted ${command.revision} ${index} ${term}`;
      return keyWord(done, index, '');
    }
    return this.#write(index, term, command);
  }

  /** In the worlds, each such write changes something unless it is rejected. */
  #writeOnce(index: Index, term: number, { key, ttlMillis, write }: WriteOnce): string {
    const first = this.#idempotencyKeys.get(textOf(key));
    if (first !== undefined) {
      this.repeats.set(index, first.index);
      return first.word;
    }
    const word = this.#write(index, term, write);
    if (word.startsWith('rejected')) return word;
    this.#idempotencyKeys.set(textOf(key), { index, word }, ttlMillis);
    this.onceWritten = index;
    return word;
  }

  #write(index: Index, term: number, op: WriteOp): string {
    if (op.op === 'append') {
      const error = this.#validateAppend(op);
      if (error !== null) return errorWord(error, index);
      const first = this.#append(index, op);
      return `appended ${first} ${first + op.records.length - 1} ${index} ${term}`;
    }
    const result = this.#noted(index, () => this.#writes.perform(index, op));
    return keyWord(result, index, `${this.revision} ${index} ${term}`);
  }

  #deleteKeysOf(index: Index, lease: LeaseId): number {
    this.znodes.release(lease);
    return this.#noted(index, () => this.store.deleteKeysOf(lease));
  }

  /** Changes the store, and records the new state of each changed key. */
  #noted<T>(index: Index, work: () => T): T {
    const known = this.store.changes.length;
    const result = work();
    for (const change of this.store.changes.slice(known)) this.#changed(index, change);
    return result;
  }

  #changed(index: Index, { key, revision, now }: ModelChange): void {
    const states = this.keys.get(key) ?? [];
    this.keys.set(key, states);
    const { value = null, createRevision = 0, version = 0 } = now ?? {};
    states.push({ from: index, revision, value, createRevision, version });
  }

  #validateAppend(op: AppendOp): ModelError | null {
    const stream = this.streams.get(op.stream) ?? new StreamModel(Number.POSITIVE_INFINITY);
    const { claim, lastOfKey, existedAt, ...conditions } = op.conditions ?? noConditions;
    if (claim !== undefined && !this.#isHeld(claim)) return { code: 'FENCED' };
    if (existedAt !== undefined && stream.id > existedAt) return { code: 'NOT_FOUND' };
    const error = stream.fault(conditions);
    if (error !== null || lastOfKey === undefined) return error;
    const expected = stream.lastOfKey(op.key);
    return expected === lastOfKey ? null : { code: 'CONFLICT', expected };
  }

  /** @returns the sequence number of the first record. */
  #append(index: Index, op: AppendOp): number {
    const stream = this.streams.get(op.stream) ?? this.#newStream(index, op.stream);
    this.streams.set(op.stream, stream);
    const { firstSeq, nextSeq: first } = stream;
    stream.append(index, this.#millis, op.records.map(textOf), op);
    if (stream.firstSeq > firstSeq) this.retentionTrims += 1;
    const { delayMillis } = op;
    for (let seq = first; delayMillis !== undefined && seq < stream.nextSeq; seq++) {
      this.groups.delay({ stream: op.stream, group: '' }, seq, { index, delayMillis });
    }
    if (this.#isOfMachine(op.stream) && op.key === 'head') this.#replace(index, op);
    return first;
  }

  /** From version 3 on, only a snapshot releases the records of a program's machine. */
  #isOfMachine(name: string): boolean {
    return this.version >= 3 && name.startsWith('machine/');
  }

  #replace(index: Index, { stream, records }: AppendOp): void {
    const { seq, first } = JSON.parse(textOf(records[0] as Uint8Array));
    this.streams.get(stream.replace('//snapshots', '//log'))?.trim(index, seq + 1);
    this.streams.get(stream)?.trim(index, first);
  }

  /** Groups hold the records of their streams from version 2 on. */
  #newStream(index: Index, name: string): StreamModel {
    const neededSeq = () =>
      this.version < 2 ? Number.POSITIVE_INFINITY : this.groups.firstOpen(name);
    return new StreamModel(index, neededSeq);
  }

  #isHeld({ key, createRevision }: Claim): boolean {
    const now = this.keys.get(textOf(key))?.at(-1);
    return now !== undefined && now.value !== null && now.createRevision === createRevision;
  }

  #deleteStream(index: Index, term: number, { stream: name, existedAt }: DeleteStream): string {
    const stream = this.streams.get(name);
    if (stream === undefined || stream.id > (existedAt ?? index)) {
      return errorWord({ code: 'NOT_FOUND' }, index);
    }
    this.streams.delete(name);
    this.deletedStreams.push({ name, stream });
    return `streamDeleted ${stream.nextSeq - stream.firstSeq} ${index} ${term}`;
  }

  #changeStream(index: Index, term: number, { stream: name, change }: ChangeStream): string {
    const known = this.streams.get(name);
    const isMade = change.kind === 'seal' || change.kind === 'setRetention';
    if (known === undefined && !isMade) return errorWord({ code: 'NOT_FOUND' }, index);
    const stream = known ?? this.#newStream(index, name);
    const deletes = change.kind === 'trim' ? change.beforeSeq > stream.firstSeq : true;
    if (this.#isOfMachine(name) && deletes) {
      return errorWord({ code: 'CONFLICT', expected: stream.firstSeq }, index);
    }
    const error = stream.change(index, change);
    if (error !== null) return errorWord(error, index);
    this.streams.set(name, stream);
    return `streamChanged ${JSON.stringify(inOrder(stream.state()))} ${index} ${term}`;
  }
}

function keyWord(result: WriteResult, index: Index, place: string): string {
  if (!('rejected' in result)) return `${JSON.stringify(result)} ${place}`;
  return `rejected ${result.rejected} ${index} ${result.expected ?? ''}`;
}

function errorWord({ code, expected }: ModelError, index: Index): string {
  return `rejected ${code} ${index} ${expected ?? ''}`;
}
