/**
 * The entry point `quorate/socket.io`: an adapter that connects the Socket.IO servers of a fleet by
 * its messages. An event for one room goes only to the programs with a client in that room.
 *
 * Invariant: all clients get the events of one server in the order in which it emitted them, and
 * with the same content, whichever server they are connected to.
 */

import { randomUUID } from 'node:crypto';
import { Adapter, type BroadcastOptions, type Room } from 'socket.io-adapter';
import type { Fleet } from '../types/fleet-shapes.ts';
import { type Codec, codecOf, type Packet, type Parser, type Parts } from './codec.ts';
import { Link, type Note } from './link.ts';

/** Options of `createAdapter`. */
export interface AdapterOptions {
  /** The topic of the messages, with which those of rooms begin too. Applications that share a
   * cluster need different topics. @default 'socket.io' */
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

/** The longest topic, bytes, which leaves room for the names of rooms. */
const topicBytesMax = 233;

/** The shortest time between two printed errors, milliseconds. A flood has one for each message. */
const printMillis = 10_000;

/**
 * Makes an adapter for `io.adapter()`.
 * @param server an embedded server, or a client that has joined
 * @throws Error from `io.adapter()` if Socket.IO's `connectionStateRecovery` is on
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
  const link = new Link(server, topic, onError);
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
  readonly #topics = new Map<Room, string>();
  /** The rooms that this adapter has told the others to put clients into, and how often, until they
   * have confirmed that. Their topics may not be known before. */
  readonly #filling = new Map<Room, number>();
  /** For each event that awaits acknowledgements: who takes them if it is this adapter's, and
   * otherwise how many clients have got it here. */
  readonly #requests = new Map<string, number | ((answer: unknown) => void)>();
  #isAwaitingAcks = false;
  #isClosed = false;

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
    this.#isClosed = true;
    for (const room of this.#topics.keys()) this.#follow(room);
    this.#link.remove(this.#namespace.name, this);
  }

  /** A program that awaits `socket.join` waits until the other programs send the room's events. */
  override addAll(id: string, rooms: Set<Room>): Promise<void> {
    void super.addAll(id, rooms);
    for (const room of rooms) this.#follow(room);
    const { fleet, onError } = this.#link;
    // Most programs await no join, and then no server has to confirm anything.
    const flush = () => fleet.flush().catch(onError);
    return {
      // biome-ignore lint/suspicious/noThenProperty: it is a promise that begins when it is awaited
      then: (...handlers) => flush().then(...handlers),
      catch: (handler) => flush().catch(handler),
      finally: (handler) => flush().finally(handler),
    } as Promise<void>;
  }

  override del(id: string, room: Room): void {
    void super.del(id, room);
    this.#follow(room);
  }

  override delAll(id: string): void {
    const rooms = [...(this.sids.get(id) ?? [])];
    super.delAll(id);
    for (const room of rooms) this.#follow(room);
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
    return isForAcks ? 1 : 1 + (await this.#askAll({ type: 'count', request: '' })).length;
  }

  override addSockets(options: BroadcastOptions, rooms: Room[]): void {
    if (!options.flags?.local) {
      this.#tell({ type: 'addSockets', target: targetOf(options), rooms });
      const count = (change: number): void => {
        for (const room of rooms) {
          const count = (this.#filling.get(room) ?? 0) + change;
          if (count > 0) this.#filling.set(room, count);
          else this.#filling.delete(room);
        }
      };
      count(1);
      void this.#askAll({ type: 'count', request: '' })
        .catch(this.#link.onError)
        .finally(() => count(-1));
    }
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
    const answers: unknown[] = [];
    const add = (all: unknown[]) =>
      answers.push(...all.map((parts) => this.#valueOf(parts as Parts)));
    this.#link
      .askAll((call) => call(this.#noteOf(body)).then(add), askMillis, false)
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

  /** Takes or gives up the topic of a room, by whether it has clients here. */
  #follow(room: Room): void {
    const known = this.#topics.get(room);
    const isWanted = this.rooms.has(room) && !this.#isClosed;
    if (isWanted === (known !== undefined)) return;
    const topic = known ?? this.#link.topicOf(this.#namespace.name, room);
    if (isWanted) this.#topics.set(room, topic);
    else this.#topics.delete(room);
    this.#link.count(topic, isWanted ? 1 : -1);
  }

  #tell(body: Body): void {
    const link = this.#link;
    const [room, other] = 'target' in body ? body.target.rooms : [];
    const isForAll = room === undefined || other !== undefined || this.#filling.has(room);
    const topic = isForAll ? link.topic : link.topicOf(this.#namespace.name, room);
    link.fleet.broadcast(topic, this.#noteOf(body)).catch(link.onError);
  }

  async #askAll(body: Body): Promise<unknown[]> {
    const all: unknown[] = [];
    await this.#link.askAll(
      async (call) => all.push(...(await call(this.#noteOf(body)))),
      askMillis,
    );
    return all;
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
