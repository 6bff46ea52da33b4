/**
 * One watch call to a server, which records all responses, so that those of two servers can be
 * compared.
 */

import { setTimeout as pause } from 'node:timers/promises';
import type { Writable } from '../../../src/core/wire/protobuf.ts';
import { WatchRequest, WatchResponse } from '../../../src/proto/generated/etcdserverpb/kv.ts';
import type { EtcdClient, OpenCall } from '../../support/etcd/etcd-client.ts';

type Request = Writable<WatchRequest>;
type Response = WatchResponse;

export class WatchRecorder {
  /** Number of responses that were fragments. */
  fragments = 0;
  readonly #call: OpenCall<Request, Response>;
  /** The responses since the last `take`, by watch id. */
  #byId: Record<number, Response[]> = {};
  /** Watches that began in the past, and have not been settled since. */
  readonly #late = new Set<number>();
  #last: Response | undefined;

  constructor(client: EtcdClient) {
    this.#call = client.open('Watch/Watch', [WatchRequest, WatchResponse]);
  }

  /** Sends a request, and waits for the response that `isAnswer` accepts. */
  async ask(request: Request | null, isAnswer: (response: Response) => boolean): Promise<Response> {
    if (request !== null) this.#call.send(request);
    for (;;) {
      const response = await this.#call.next();
      if (response === null)
        throw new Error(`the watch call ended: ${(await this.#call.answer).error}`);
      this.#record(response);
      if (isAnswer(response)) return response;
    }
  }

  async create(create_request: NonNullable<Request['create_request']>): Promise<Response> {
    const response = await this.ask({ create_request }, ({ created }) => created);
    const { start_revision: start = 0 } = create_request;
    if (start > 0 && start <= (response.header?.revision ?? 0)) this.#late.add(response.watch_id);
    return response;
  }

  /** Waits until all watches have received everything up to a new revision. */
  async settle(revision: number): Promise<void> {
    const settled = this.ask(null, (response) => {
      return isProgress(response) && (response.header?.revision ?? 0) >= revision;
    }).then(() => true);
    // A server ignores the request while a watch is behind.
    do this.#call.send({ progress_request: {} });
    while (!(await Promise.race([settled, pause(10, false)])));
    this.#late.clear();
  }

  /** Returns the recorded responses, and forgets them. */
  take(): Record<number, Response[]> {
    const all = this.#byId;
    this.#byId = {};
    return all;
  }

  /**
   * Fragments are joined, because their size is free. Changes for a watch that catches up are
   * recorded revision by revision: etcd sends them together, under its newest revision.
   */
  #record(response: Response): void {
    if (this.#last?.fragment === true && this.#last.watch_id !== response.watch_id) {
      throw new Error(`a response for ${response.watch_id} between the fragments of another watch`);
    }
    this.#last = response;
    if (isProgress(response)) return;
    const { watch_id: id, header, events } = response;
    const list = this.#byId[id] ?? [];
    this.#byId[id] = list;
    if (response.fragment) this.fragments += 1;
    const open = list.at(-1)?.fragment === true ? list.pop() : undefined;
    const whole = { ...response, events: [...(open?.events ?? []), ...events] };
    if (header === undefined || events.length === 0 || whole.fragment) {
      list.push(whole);
      return;
    }
    const revisions = new Set(whole.events.map(({ kv }) => kv?.mod_revision ?? 0));
    const isLate = this.#late.has(id);
    if (!isLate) list.push(whole);
    for (const revision of isLate ? revisions : []) {
      const own = whole.events.filter(({ kv }) => kv?.mod_revision === revision);
      const promised = Math.min(revision, header.revision);
      list.push({ ...whole, header: { ...header, revision: promised }, events: own });
    }
  }
}

function isProgress({ watch_id, created }: Response): boolean {
  return watch_id === -1 && !created;
}
