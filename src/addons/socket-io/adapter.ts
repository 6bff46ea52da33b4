/**
 * The entry point `quorate/socket.io`: an adapter that connects the Socket.IO servers of a fleet by
 * its messages. Each event goes to all programs with an adapter, and each of them picks its own
 * clients. So joining a room is a local step, which takes effect at once.
 *
 * Invariant: all clients get the events of one server in the order in which it emitted them, and
 * with the same content, whichever server they are connected to.
 */

import { randomUUID } from 'node:crypto';
import { Adapter, type BroadcastOptions, type Room } from 'socket.io-adapter';
import type { Fleet } from '../../service/client/types/fleet-shapes.ts';
import { topicBytesMax } from '../../service/model/limits.ts';
import { type Codec, codecOf, type Packet, type Parser, type Parts } from './codec.ts';
import { assertFits, Link, type Note } from './link.ts';
import type { Member } from './peers.ts';

/** Options of `createAdapter`. */
export interface AdapterOptions {
  /** The topic of the messages. Applications that share a cluster need different topics.
   * @default 'socket.io' */
  readonly topic?: string | undefined;
  /** Called if an event of this program, or one for it, may have been lost. @default prints the
   * first error of each ten seconds */
  readonly onError?: ((error: unknown) => void) | undefined;
}

/** The parts of a Socket.IO namespace that the adapter uses. */
interface Namespace {
  readonly name: string;
  readonly server: {
    readonly opts?: { readonly connectionStateRecovery?: unknown; readonly parser?: Parser };
  };
  _onServerSideEmit(args: unknown[]): void;
}

type LocalSocket = { id: string; handshake: object; rooms: Set<Room>; data: unknown };

/** The options of an operation, without sets. */
type Target = Pick<BroadcastOptions, 'flags'> & { rooms: Room[]; except: Room[] };

/** The notes of adapters. `request` names an event whose acknowledgements are awaited. */
type Body =
  | { type: 'event'; target: Target; parts: Parts; request?: string }
  | { type: 'addSockets' | 'delSockets'; target: Target; rooms: Room[] }
  | { type: 'disconnectSockets'; target: Target; close: boolean }
  | { type: 'ack'; request: string; parts: Parts }
  | { type: 'count'; request: string }
  | { type: 'sockets'; target: Target; after: string }
  | { type: 'serverEvent'; parts: Parts; wantsAck: boolean };

/** Socket.IO's type of the packet of an event. */
const eventPacket = 2;

/** The time limit of a question without one, milliseconds, as in Socket.IO's own adapters. */
const askMillis = 5000;

/** An answer takes no more sockets when it has this many bytes: a quarter of a message. */
const pageBytes = 512 * 1024;

/** The shortest time between two printed errors, milliseconds. A flood has one for each message. */
const printMillis = 10_000;

/**
 * Makes an adapter for `io.adapter()`.
 * @param server an embedded server, or a client that has joined
 * @throws Error from `io.adapter()` if Socket.IO's `connectionStateRecovery` is on, or if the
 *   member has no room for the tag by which other adapters find it
 * @example
 * io.adapter(createAdapter(server));
 */
export function createAdapter(
  server: Fleet,
  { topic = 'socket.io', onError = printSome(), ...others }: AdapterOptions = {},
): (namespace: unknown) => Adapter {
  if (typeof server?.handle !== 'function') {
    throw new TypeError('createAdapter takes what createServer or connect returns');
  }
  const [name] = Object.keys(others);
  if (name !== undefined) {
    throw new TypeError(`createAdapter has no option "${name}", only topic and onError`);
  }
  if (Buffer.byteLength(topic) > topicBytesMax) {
    throw new TypeError(`the topic of an adapter has at most ${topicBytesMax} bytes`);
  }
  const link = new Link(server as Member, topic, onError);
  // Socket.IO calls it with `new`, which an arrow function does not allow.
  return function adapterOf(namespace) {
    return new FleetAdapter(namespace as Namespace, link);
  };
}

class FleetAdapter extends Adapter {
  readonly id = randomUUID();
  readonly #namespace: Namespace;
  readonly #link: Link;
  readonly #codec: Codec;
  /** For each event that awaits acknowledgements: who takes them if it is this adapter's, and
   * otherwise how many clients have got it here. */
  readonly #requests = new Map<string, number | ((answer: unknown) => void)>();
  #isAwaitingAcks = false;

  constructor(namespace: Namespace, link: Link) {
    if (namespace.server.opts?.connectionStateRecovery) {
      throw new Error('this adapter stores no events: turn connectionStateRecovery off');
    }
    super(namespace);
    this.#namespace = namespace;
    this.#link = link;
    this.#codec = codecOf(namespace.server.opts?.parser);
    link.add(namespace.name, this);
  }

  override close(): void {
    this.#link.remove(this.#namespace.name, this);
  }

  override broadcast(packet: Packet, options: BroadcastOptions): void {
    if (!options.flags?.local) this.#tell({ type: 'event', ...this.#eventOf(packet, options) });
    super.broadcast(packet, options);
  }

  override broadcastWithAck(
    packet: Packet,
    options: BroadcastOptions,
    counted: (clients: number) => void,
    ack: (answer: unknown) => void,
  ): void {
    if (options.flags?.local) super.broadcastWithAck(packet, options, counted, ack);
    else {
      const [request, { timeout = askMillis } = {}] = [randomUUID(), options.flags];
      this.#tell({ type: 'event', ...this.#eventOf(packet, options), request });
      this.#keep(request, ack, timeout);
      let clients = 0;
      const add = (counts: readonly unknown[]): void => {
        for (const count of counts) clients += count as number;
      };
      super.broadcastWithAck(packet, options, (count) => add([count]), ack);
      const note = this.#noteOf({ type: 'count', request });
      // After an error, Socket.IO's own timer ends the wait, with the answers so far.
      this.#link
        .askAll((call) => call(note).then(add), timeout)
        .then(
          () => counted(clients),
          () => {},
        );
    }
    this.#isAwaitingAcks = true;
  }

  /** Socket.IO asks this right after `broadcastWithAck`, to learn how many counts to expect. */
  override async serverCount(): Promise<number> {
    const isForAcks = this.#isAwaitingAcks;
    this.#isAwaitingAcks = false;
    if (isForAcks) return 1;
    const note = this.#noteOf({ type: 'count', request: '' });
    const others: unknown[] = [];
    await this.#link.askAll(async (call) => others.push(...(await call(note))), askMillis);
    return 1 + others.length;
  }

  override addSockets(options: BroadcastOptions, rooms: Room[]): void {
    if (!options.flags?.local) this.#tell({ type: 'addSockets', target: targetOf(options), rooms });
    super.addSockets(options, rooms);
  }

  override delSockets(options: BroadcastOptions, rooms: Room[]): void {
    if (!options.flags?.local) this.#tell({ type: 'delSockets', target: targetOf(options), rooms });
    super.delSockets(options, rooms);
  }

  override disconnectSockets(options: BroadcastOptions, close: boolean): void {
    const target = targetOf(options);
    if (!options.flags?.local) this.#tell({ type: 'disconnectSockets', target, close });
    super.disconnectSockets(options, close);
  }

  override async fetchSockets(options: BroadcastOptions): Promise<unknown[]> {
    const local = super.fetchSockets(options);
    if (options.flags?.local) return local;
    const found = new Map<string, unknown>();
    const target = targetOf(options);
    await this.#link.askAll(async (call) => {
      for (let after: string | undefined = ''; after !== undefined;) {
        const pages = (await call(this.#noteOf({ type: 'sockets', target, after }))) as Page[];
        for (const { sockets } of pages)
          for (const [id, parts] of sockets) found.set(id, this.#valueOf(parts));
        [after] = pages.flatMap(({ next }) => next ?? []).sort();
      }
    }, options.flags?.timeout ?? askMillis);
    return [...(await local), ...found.values()];
  }

  override serverSideEmit(words: unknown[]): void {
    const ack = words.at(-1);
    const wantsAck = typeof ack === 'function';
    const body = {
      type: 'serverEvent',
      parts: this.#partsOf(wantsAck ? words.slice(0, -1) : words),
      wantsAck,
    } as const;
    if (!wantsAck) return this.#tell(body);
    const note = this.#noteOf(body);
    assertFits(note);
    const answers: unknown[] = [];
    const add = (all: unknown[]) =>
      answers.push(...all.map((parts) => this.#valueOf(parts as Parts)));
    this.#link
      .askAll((call) => call(note).then(add), askMillis, false)
      .then(
        () => null,
        (error) => error,
      )
      .then((error) => ack(error, answers), this.#link.onError);
  }

  received(note: Note & Body, from: string): unknown {
    switch (note.type) {
      case 'event':
        return this.#emit(note, from);
      case 'addSockets':
        return super.addSockets(optionsOf(note.target), note.rooms);
      case 'delSockets':
        return super.delSockets(optionsOf(note.target), note.rooms);
      case 'disconnectSockets':
        return super.disconnectSockets(optionsOf(note.target), note.close);
      case 'ack': {
        const take = this.#requests.get(note.request);
        return typeof take === 'function' ? void take(this.#valueOf(note.parts)) : undefined;
      }
      case 'count':
        return Number(this.#requests.get(note.request) ?? 0);
      case 'sockets':
        return super
          .fetchSockets(optionsOf(note.target))
          .then((all) => this.#pageOf(all, note.after));
      case 'serverEvent':
        return this.#serverEvent(this.#valueOf(note.parts) as unknown[], note.wantsAck);
    }
  }

  /** Gives this program's clients the event of another. */
  #emit({ target, parts, request }: Extract<Body, { type: 'event' }>, from: string): void {
    // Most events of rooms are for the clients of other programs, and need not be decoded.
    if (target.rooms.length > 0 && !target.rooms.some((room) => this.rooms.has(room))) return;
    const [packet, options] = [this.#codec.decode(parts), optionsOf(target)];
    if (request === undefined) return super.broadcast(packet, options);
    const { fleet, topic, onError } = this.#link;
    const counted = (count: number) =>
      this.#keep(request, count, target.flags?.timeout ?? askMillis);
    super.broadcastWithAck(packet, options, counted, (answer) => {
      fleet
        .call(from, topic, this.#noteOf({ type: 'ack', request, parts: this.#partsOf(answer) }))
        .catch(onError);
    });
  }

  #serverEvent(words: unknown[], wantsAck: boolean): Promise<Parts> | undefined {
    if (!wantsAck) return void this.#namespace._onServerSideEmit(words);
    return new Promise((resolve, reject) => {
      const late = setTimeout(
        () => reject(new Error('no listener has answered')),
        askMillis,
      ).unref();
      const answer = (value: unknown): void => {
        clearTimeout(late);
        resolve(this.#partsOf(value));
      };
      this.#namespace._onServerSideEmit([...words, answer]);
    });
  }

  /** The sockets whose ids come after `after`, as far as they fit into one answer. */
  #pageOf(all: readonly LocalSocket[], after: string): Page {
    const page: Page = { sockets: [] };
    let bytes = 0;
    for (const socket of all
      .filter(({ id }) => id > after)
      .sort((a, b) => (a.id < b.id ? -1 : 1))) {
      if (bytes >= pageBytes) return { ...page, next: page.sockets.at(-1)?.[0] };
      const { id, rooms, data } = socket;
      // The store of express-session refers to itself.
      const handshake = { ...socket.handshake, sessionStore: undefined };
      const parts = this.#partsOf({ id, handshake, rooms: [...rooms], data });
      for (const part of parts) bytes += Buffer.byteLength(part);
      page.sockets.push([id, parts]);
    }
    return page;
  }

  #tell(body: Body): void {
    this.#link.tell(this.#noteOf(body));
  }

  #keep(request: string, value: number | ((answer: unknown) => void), millis: number): void {
    this.#requests.set(request, value);
    setTimeout(() => this.#requests.delete(request), millis).unref();
  }

  #noteOf(body: Body): Note {
    return { ...body, namespace: this.#namespace.name, sender: this.id };
  }

  /** @throws what the parser throws, in the program's call of `emit` */
  #eventOf(packet: Packet, options: BroadcastOptions) {
    const parts = this.#codec.encode({ ...packet, nsp: this.#namespace.name });
    return { target: targetOf(options), parts };
  }

  #partsOf(value: unknown): Parts {
    const data = ['value', { value }];
    return this.#codec.encode({ type: eventPacket, nsp: this.#namespace.name, data });
  }

  #valueOf(parts: Parts): unknown {
    return (this.#codec.decode(parts).data[1] as { value: unknown }).value;
  }
}

/** Sockets by their ids. `next`: more come after this id. */
type Page = { readonly sockets: [id: string, Parts][]; readonly next?: string | undefined };

function targetOf({ rooms, except = new Set(), flags = {} }: BroadcastOptions): Target {
  return { rooms: [...rooms], except: [...except], flags };
}

function optionsOf({ rooms, except, flags = {} }: Target): BroadcastOptions {
  return { rooms: new Set(rooms), except: new Set(except), flags };
}

function printSome(): (error: unknown) => void {
  let printedAt = Number.NEGATIVE_INFINITY;
  return (error) => {
    if (performance.now() - printedAt < printMillis) return;
    printedAt = performance.now();
    // biome-ignore lint/suspicious/noConsole: a lost message must not go unnoticed
    console.error('an event of Socket.IO may be lost:', error);
  };
}
