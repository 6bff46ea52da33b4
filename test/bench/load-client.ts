/**
 * What a load asks of a system, whichever it is. One client has one connection, to the first target
 * that takes it (a leader, when it is named first), and many calls on their way.
 */

/** Whom a load speaks to. `quorate-etcd`: Quorate, with the client that etcd gets. `skeleton`: the
 * bare limit, see skeleton/server.ts. `baseline`: the build of Quorate that BASELINE names. */
export type System = (typeof systems)[number];

/** All of them. */
export const systems = [
  'quorate',
  'quorate-etcd',
  'quorate-zookeeper',
  'baseline',
  'baseline-etcd',
  'baseline-zookeeper',
  'etcd',
  'zookeeper',
  'skeleton',
] as const;

/** A client of one system. Calls reject when the system rejects or the connection breaks. */
export interface LoadClient {
  /** Keeps one more value, by what the system has for it: a log appends, a tree of keys puts. */
  append(value: Uint8Array): Promise<unknown>;
  /** Keeps all of them or none: a batch of a log, a transaction of a tree of keys; null where a
   * system has no such call. */
  readonly appendBatch: ((values: readonly Uint8Array[]) => Promise<unknown>) | null;
  put(key: number, value: Uint8Array): Promise<unknown>;
  /** The length of the value, or of the reply that holds it. */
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
