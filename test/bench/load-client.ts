/**
 * What a load asks of a system, whichever it is. One client has one connection, to the first target
 * that takes it (a leader, when it is named first), and many calls on their way.
 */

/** The servers and the client of a load. A peer's name alone stands for its minimal client, and
 * `-npm` for its usual one. `quorate-etcd`: Quorate, with the client that etcd gets. `baseline`:
 * the build of Quorate that BASELINE names. `skeleton`: the bare limit, see skeleton/server.ts. */
export type System = Build | PeerClient | `${Build}-${ServedClient}` | 'skeleton';

/** A build of Quorate. */
export type Build = 'quorate' | 'baseline';

/** The clients of peers that Quorate serves too. */
export type ServedClient = `${'etcd' | 'zookeeper'}${'' | '-npm'}`;

/** The clients of all peers. */
export type PeerClient = ServedClient | 'nats' | 'nats-npm';

/** A client of one system. Calls reject when the system rejects or the connection breaks. */
export interface LoadClient {
  /** Appends a record to a stream; missing where a system has no streams. */
  append?(value: Uint8Array): Promise<unknown>;
  /** Appends all of them or none; missing where this client cannot. */
  appendBatch?(values: readonly Uint8Array[]): Promise<unknown>;
  put(key: number, value: Uint8Array): Promise<unknown>;
  /** The length of the value, or of the reply that holds it. Rejects if the client cannot read. */
  get(key: number, isLinearizable: boolean): Promise<number>;
  /** Holds a lock, or only its lease, for 10 s at a time until the client is closed; missing where
   * this client cannot. @returns a signal that is aborted when it is lost */
  lock?(name: string): Promise<AbortSignal>;
  /** Calls for the keys with one prefix; missing where this client has none. */
  readonly directory?: DirectoryCalls;
  close(): Promise<void>;
}

/** Calls for the keys with one prefix. There may be any number of them. */
export interface DirectoryCalls {
  put(key: number, value: Uint8Array): Promise<unknown>;
  /** Puts all in one transaction. */
  putAll(keys: readonly number[], value: Uint8Array): Promise<unknown>;
  /** Deletes all keys in one command. */
  clear?(): Promise<unknown>;
  /** Reads all keys with their values, linearizably. @returns the length of the reply. */
  list?(): Promise<number>;
  /** Calls `changed` for each later change of one of the keys. */
  watch?(changed: () => void): Promise<void>;
}

/** The name of a key with that prefix. */
export function directoryKey(key: number): string {
  return `/directory/${`${key}`.padStart(8, '0')}`;
}

/** How clients are made. */
export interface ClientOptions {
  /** `host:port`, each. */
  readonly targets: readonly string[];
  /** The servers' certificate, as PEM. Quorate's client ignores it, because it encrypts with the
   * cluster's secret. @default no TLS */
  readonly ca?: string | undefined;
  /** Stay at the first target, the leader. */
  readonly isTied: boolean;
  /** Of Quorate's client alone; null: its default. */
  readonly groupRecordsMax: number | null;
  /** The time limit of each call. @default 15 s for Quorate's client, none for the others */
  readonly timeoutMillis?: number;
  /** Told when the connection is gone, or never was. Quorate's client goes on by itself. */
  readonly closed: () => void;
}

/** Makes a client of a system. */
export type Connect = (options: ClientOptions) => Promise<LoadClient>;

/** Keys that loads choose from. */
export const keys = 1000;

/** The name that the servers' certificate has. TLS does not allow an address in its place. */
export const serverName = 'localhost';

/** Stands for `get` in a client that has no linearizable read. */
export function cannotRead(): Promise<never> {
  return Promise.reject(new Error('this client has no linearizable read'));
}
