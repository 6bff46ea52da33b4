/**
 * ZooKeeper's requests and replies from the client's side, as tables. It shares no code with the
 * server, and the reference test proves it against ZooKeeper itself. Data is Latin-1 text here.
 */

export interface Acl {
  readonly perms: number;
  readonly scheme: string;
  readonly id: string;
}

/** Everyone may do everything. */
export const openAcl: readonly Acl[] = [{ perms: 31, scheme: 'world', id: 'anyone' }];

/** The fields of all requests. Each has a default. */
const defaults = {
  path: '',
  data: null as string | null,
  acl: openAcl,
  flags: 0,
  ttl: 0,
  version: -1,
  watch: false,
  type: 0,
  scheme: '',
  zxid: 0,
  dataWatches: [] as readonly string[],
  existWatches: [] as readonly string[],
  childWatches: [] as readonly string[],
  persistent: [] as readonly string[],
  recursive: [] as readonly string[],
};

const created = 'path data acl flags';
const oneShot = 'zxid dataWatches existWatches childWatches';

/** For each operation: its code, the fields of its request, and those of its reply. */
const table = {
  create: [1, created, 'path'],
  delete: [2, 'path version', ''],
  exists: [3, 'path watch', 'stat'],
  getData: [4, 'path watch', 'data stat'],
  setData: [5, 'path data version', 'stat'],
  getAcl: [6, 'path', 'acl stat'],
  setAcl: [7, 'path acl version', 'stat'],
  getChildren: [8, 'path watch', 'names'],
  sync: [9, 'path', 'path'],
  ping: [11, '', ''],
  getChildren2: [12, 'path watch', 'names stat'],
  check: [13, 'path version', ''],
  multi: [14, 'ops', 'parts'],
  create2: [15, created, 'path stat'],
  reconfig: [16, 'data data data zxid', ''],
  checkWatches: [17, 'path type', ''],
  removeWatches: [18, 'path type', ''],
  createContainer: [19, created, 'path stat'],
  createTtl: [21, `${created} ttl`, 'path stat'],
  multiRead: [22, 'ops', 'parts'],
  auth: [100, 'type scheme data', ''],
  setWatches: [101, oneShot, ''],
  sasl: [102, 'data', 'data'],
  getEphemerals: [103, 'path', 'names'],
  getAllChildrenNumber: [104, 'path', 'count'],
  setWatches2: [105, `${oneShot} persistent recursive`, ''],
  addWatch: [106, 'path type', 'count'],
  whoAmI: [107, '', 'identities'],
  closeSession: [-11, '', ''],
  unknown: [999, '', ''],
} as const;

export interface Request extends Partial<typeof defaults> {
  readonly op: keyof typeof table;
  readonly ops?: readonly Request[];
}

export interface Stat {
  readonly czxid: number;
  readonly mzxid: number;
  readonly ctime: number;
  readonly mtime: number;
  readonly version: number;
  readonly cversion: number;
  readonly aversion: number;
  readonly owner: bigint;
  readonly dataLength: number;
  readonly children: number;
  readonly pzxid: number;
}

/** A reply, or a part of a `multi`. It has the fields of its operation, unless it has an error. */
export interface Result {
  readonly error: number;
  readonly op?: string;
  readonly path?: string;
  readonly data?: string | null;
  readonly stat?: Stat;
  readonly acl?: readonly Acl[];
  readonly names?: readonly string[];
  readonly count?: number;
  readonly identities?: readonly string[];
  readonly parts?: readonly Result[];
}

export function int(value: number): Buffer {
  const bytes = Buffer.alloc(4);
  bytes.writeInt32BE(value);
  return bytes;
}

export function long(value: number | bigint): Buffer {
  const bytes = Buffer.alloc(8);
  bytes.writeBigInt64BE(BigInt(value));
  return bytes;
}

/** The parts together, after their length. */
export function sized(...parts: readonly Uint8Array[]): Buffer {
  const bytes = Buffer.concat(parts);
  return Buffer.concat([int(bytes.length), bytes]);
}

function string(text: string): Buffer {
  return sized(Buffer.from(text));
}

function vector<T>(items: readonly T[], encode: (item: T) => readonly Buffer[]): Buffer {
  return Buffer.concat([int(items.length), ...items.flatMap(encode)]);
}

function encodeField(name: string, request: Request): Buffer {
  const all = { ...defaults, ...request };
  if (name === 'data') return all.data === null ? int(-1) : sized(Buffer.from(all.data, 'latin1'));
  if (name === 'acl') return vector(all.acl, (e) => [int(e.perms), string(e.scheme), string(e.id)]);
  if (name === 'ops') {
    const parts = (all.ops ?? []).flatMap((op) => {
      return [int(table[op.op][0]), Buffer.of(0), int(-1), ...encodeFields(op)];
    });
    return Buffer.concat([...parts, int(-1), Buffer.of(1), int(-1)]);
  }
  const value = all[name as 'path' | 'watch' | 'type' | 'recursive'];
  if (typeof value === 'string') return string(value);
  if (typeof value === 'boolean') return Buffer.of(Number(value));
  if (typeof value === 'number')
    return name === 'zxid' || name === 'ttl' ? long(value) : int(value);
  return vector(value, (path) => [string(path)]);
}

function encodeFields(request: Request): readonly Buffer[] {
  return (table[request.op][1].match(/\w+/g) ?? []).map((name) => encodeField(name, request));
}

/** The frame of a request. */
export function encodeRequest(xid: number, request: Request): Buffer {
  return sized(int(xid), int(table[request.op][0]), ...encodeFields(request));
}

/** Reads one frame, without its length. */
export class FrameReader {
  readonly #bytes: Buffer;
  #at = 0;

  constructor(bytes: Buffer) {
    this.#bytes = bytes;
  }

  get remaining(): number {
    return this.#bytes.length - this.#at;
  }

  raw(count: number): Buffer {
    if (count > this.remaining) throw new Error(`a cut frame: ${this.#bytes.toString('hex')}`);
    this.#at += count;
    return this.#bytes.subarray(this.#at - count, this.#at);
  }

  int(): number {
    return this.raw(4).readInt32BE();
  }

  long(): bigint {
    return this.raw(8).readBigInt64BE();
  }

  string(): string {
    return this.raw(this.int()).toString();
  }

  /** Reads the record of a reply. */
  result(op: Request['op']): Result {
    const names = table[op][2].match(/\w+/g) ?? [];
    return { error: 0, ...Object.fromEntries(names.map((name) => [name, this.#field(name)])) };
  }

  #field(name: string): unknown {
    const many = <T>(read: () => T): T[] => Array.from({ length: this.int() }, read);
    switch (name) {
      case 'path':
        return this.string();
      case 'data': {
        const length = this.int();
        return length < 0 ? null : this.raw(length).toString('latin1');
      }
      case 'acl':
        return many(() => ({ perms: this.int(), scheme: this.string(), id: this.string() }));
      case 'names':
        return many(() => this.string()).sort();
      case 'identities':
        return many(() => `${this.string()}:${this.string()}`).sort();
      case 'count':
        return this.int();
      default:
        return name === 'stat' ? this.#stat() : this.#parts();
    }
  }

  #stat(): Stat {
    const number = (): number => Number(this.long());
    const times = { czxid: number(), mzxid: number(), ctime: number(), mtime: number() };
    const versions = { version: this.int(), cversion: this.int(), aversion: this.int() };
    const sizes = { owner: this.long(), dataLength: this.int(), children: this.int() };
    return { ...times, ...versions, ...sizes, pzxid: number() };
  }

  #parts(): readonly Result[] {
    const parts: Result[] = [];
    for (;;) {
      const [code, [isEnd], error] = [this.int(), this.raw(1), this.int()];
      if (isEnd === 1) return parts;
      const op = Object.entries(table).find(([, [known]]) => known === code)?.[0] as Request['op'];
      if (code !== -1) parts.push({ op, ...this.result(op) });
      else if (this.int() === error) parts.push({ error });
      else throw new Error('a part with two different errors');
    }
  }
}
