/**
 * ConfigMaps of 4 KB in an API server, and what their clients do. It remembers what was written,
 * and checks the watches and the lists against that.
 */

import { randomBytes, randomInt } from 'node:crypto';
import type { IncomingMessage } from 'node:http';
import { createInterface } from 'node:readline';
import type { ApiServer, CallOptions, List } from '../compat/api-server.ts';
import { Histogram } from './histogram.ts';
import { lookFor } from './peers/cluster.ts';
import { stride } from './store-load.ts';

const namespaces = 100;
const writers = 32;
/** Kubernetes' own clients ask for it. */
const protobuf = 'application/vnd.kubernetes.protobuf';
const triesMax = 20;

interface ConfigMap {
  readonly metadata: { readonly name: string };
  readonly data: { readonly version: string; readonly text: string };
}

/** The objects, which have numbers from 0 on. */
export class Objects {
  /** From the start of an update to its event, microseconds. The caller may replace it. */
  eventDelays = new Histogram();
  /** Calls that failed and were repeated. */
  failedCalls = 0;
  readonly #server: ApiServer;
  /** The last version of each object. */
  readonly #versions: Uint32Array;
  readonly #text = randomBytes(3000).toString('base64');
  /** When the updates began that no watch has seen yet, by their versions. */
  readonly #unseen = new Map<number, number>();
  readonly #watches: IncomingMessage[] = [];
  readonly #wrongEvents: string[] = [];
  #updates = 0;

  constructor(server: ApiServer, count: number) {
    this.#server = server;
    this.#versions = new Uint32Array(count);
  }

  /** Creates the namespaces and all objects. */
  async create(): Promise<void> {
    for (let number = 0; number < namespaces; number++) {
      const body = { metadata: { name: namespaceOf(number) } };
      await this.#insist('/api/v1/namespaces', { body }, [201]);
    }
    let next = 0;
    const writer = async (): Promise<void> => {
      while (next < this.#versions.length) {
        const number = next++;
        // 409: an earlier try was applied.
        await this.#insist(pathOf(number), { body: this.#object(number) }, [201, 409]);
      }
    };
    await Promise.all(Array.from({ length: writers }, writer));
  }

  /** Watches each namespace from now on. */
  async watch(): Promise<void> {
    const { metadata } = await this.#server.read<List<ConfigMap>>(`${pathOf(0)}?limit=1`);
    for (let number = 0; number < namespaces; number++) {
      const path = `${pathOf(number)}?watch=1&resourceVersion=${metadata.resourceVersion}`;
      const watch = await this.#server.call(path);
      this.#watches.push(watch);
      createInterface({ input: watch })
        .on('line', (line) => this.#event(line))
        .on('error', (error) => this.#wrongEvents.push(`a watch has ended: ${error.message}`));
    }
  }

  /** Writes a new version of an object. The API server does that with a conditional update. */
  update(): Promise<void> {
    const version = ++this.#updates;
    const number = (version * stride) % this.#versions.length;
    this.#versions[number] = version;
    this.#unseen.set(version, performance.now());
    const body = this.#object(number);
    return this.#insist(`${pathOf(number)}/${body.metadata.name}`, { method: 'PUT', body });
  }

  /** Reads one object. The API server reads it from the store, linearizably. */
  get(): Promise<void> {
    const number = randomInt(this.#versions.length);
    return this.#insist(`${pathOf(number)}/map-${number}`);
  }

  /** Lists a namespace. The API server's cache answers, once the store says that it is current. */
  list(): Promise<void> {
    return this.#insist(pathOf(randomInt(namespaces)));
  }

  /** Ends the watches. @throws Error unless they have seen each update exactly once */
  async checkWatches(): Promise<void> {
    await lookFor('the events of all updates', async () => {
      if (this.#unseen.size > 0) throw new Error(`${this.#unseen.size} are missing`);
      return true;
    });
    if (this.#wrongEvents.length > 0) throw new Error(this.#wrongEvents.slice(0, 3).join('\n'));
    for (const watch of this.#watches) watch.destroy();
  }

  /** Lists all objects in pages. @throws Error unless each is there, in its last version */
  async checkList(): Promise<void> {
    const missing = new Set(this.#versions.keys());
    for (let token: string | undefined = ''; token !== undefined;) {
      const path = `/api/v1/configmaps?limit=500&continue=${token}`;
      const page: List<ConfigMap> = await this.#server.read(path);
      for (const { metadata, data } of page.items) {
        if (!metadata.name.startsWith('map-')) continue; // The API server's own.
        const number = Number(metadata.name.slice('map-'.length));
        const wanted = this.#object(number).data;
        if (
          missing.delete(number) &&
          data.version === wanted.version &&
          data.text === wanted.text
        ) {
          continue;
        }
        throw new Error(`${metadata.name} is repeated or wrong, with version ${data.version}`);
      }
      token = page.metadata.continue;
    }
    if (missing.size > 0) throw new Error(`${missing.size} objects are missing`);
  }

  #object(number: number): ConfigMap {
    const data = { version: `${this.#versions[number]}`, text: this.#text };
    return { metadata: { name: `map-${number}` }, data };
  }

  #event(line: string): void {
    const { type, object } = JSON.parse(line) as { type: string; object: Partial<ConfigMap> };
    const version = Number(object.data?.version);
    const begunAt = this.#unseen.get(version);
    this.#unseen.delete(version);
    if (type !== 'MODIFIED' || begunAt === undefined) this.#wrongEvents.push(line.slice(0, 300));
    else this.eventDelays.record((performance.now() - begunAt) * 1000);
  }

  /** Repeats a call that failed, as controllers do. An update that changes nothing has no event. */
  async #insist(path: string, options: CallOptions = {}, good = [200]): Promise<void> {
    for (let tries = 1; ; tries++) {
      const status = await this.#server.statusOf(path, { ...options, accept: protobuf });
      if (good.includes(status)) return;
      this.failedCalls += 1;
      if (tries === triesMax) throw new Error(`${path} failed ${tries} times, with ${status}`);
    }
  }
}

function namespaceOf(number: number): string {
  return `space-${number % namespaces}`;
}

/** The path of the ConfigMaps in the namespace of this object. */
function pathOf(number: number): string {
  return `/api/v1/namespaces/${namespaceOf(number)}/configmaps`;
}
