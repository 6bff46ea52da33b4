/**
 * Converts messages of the API to the types that programs get, where the two differ.
 */

import { type Decoded, ProtobufError } from '../../../core/wire/protobuf.ts';
import type * as v1 from '../../../proto/generated/quorate/v1/quorate.ts';
import type { KeyResult, KeyValue, StreamState, TxnResult } from '../../model/data.ts';
import { leaseIdOf64 } from '../../model/lease-id.ts';
import type { StreamRecord } from '../../proto/client/client-messages.ts';
import type { Leader } from '../types/calls.ts';

/** Converts a record of the API. An empty key means that the record has none. */
export function recordOf({ seq, index, term, timeMillis, data, key }: v1.Record): StreamRecord {
  const record = { seq, index, term, timeMillis, data };
  return key === '' ? record : { ...record, key };
}

/** Converts the state of a stream. Its retention has `force` only if that is set. */
export function streamStateOf(message: Decoded<v1.StreamState> | null): StreamState {
  if (!message?.retention) throw new ProtobufError('the state of a stream is missing');
  const { force, ...limits } = message.retention;
  return { ...message, retention: force ? message.retention : limits };
}

/** Converts a key and its value from the API. @throws ProtobufError if the message is missing */
export function keyValueOf(message: v1.KeyValue | null): KeyValue {
  if (message === null) throw new ProtobufError('a key is missing');
  const { key, value, createRevision, modRevision, version, lease } = message;
  return { key, value, createRevision, modRevision, version, lease: leaseIdOf64(lease) };
}

/** The leader of an election; null: there is none. */
export function leaderOf({ leader }: v1.LeaderResponse): Leader | null {
  return leader && holderOf(leader);
}

/**
 * Converts a key in the queue of a lock or an election to the holder or waiter that it stands for.
 */
export function holderOf(message: v1.KeyValue): Leader {
  const { key, value, createRevision: token, lease } = keyValueOf(message);
  return { key: new TextDecoder().decode(key), token, value, lease };
}

/** The result of a transaction. @throws ProtobufError */
export function txnResultOf({ succeeded, results }: Decoded<v1.TxnResponse>): TxnResult {
  return { kind: 'txn', succeeded, results: results.map(opResultOf) };
}

function opResultOf({ result }: Decoded<v1.OpResult>): KeyResult {
  switch (result?.$case) {
    case 'get': {
      const { keys, more, count } = result.value;
      return { kind: 'range', keys: keys.map(keyValueOf), more, count };
    }
    case 'put': {
      const { createRevision, version, prevKv } = result.value;
      return { kind: 'put', createRevision, version, prevKv: prevKv && keyValueOf(prevKv) };
    }
    case 'add':
      return { kind: 'added', value: result.value.value };
    case 'delete': {
      const { count, prevKvs } = result.value;
      return { kind: 'deleted', count, prevKvs: prevKvs.map(keyValueOf) };
    }
    case 'append':
      return { kind: 'appended', firstSeq: result.value.firstSeq, lastSeq: result.value.lastSeq };
    case 'acknowledge':
      return { kind: 'acknowledged' };
    case 'txn':
      return txnResultOf(result.value);
    default:
      throw new ProtobufError('an operation has no result');
  }
}
