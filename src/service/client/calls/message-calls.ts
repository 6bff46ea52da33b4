/**
 * The client's methods for members and messages, which its program (../fleet) carries out. A client
 * that has not joined can send and watch, but nobody can reach it.
 */

import { invalidInput } from '../../../core/base/errors.ts';
import { takes } from '../arguments.ts';
import { MemberLists } from '../readers/member-lists.ts';
import type { Fleet } from '../types/fleet-shapes.ts';
import type { Caller } from './caller.ts';

/** Makes the methods, and the function that ends what they have begun. @internal */
export function messageCalls(caller: Caller): { methods: Fleet; close(): Promise<void> } {
  const { core } = caller;
  /** Each removes a handler or a listener. A server's program outlasts its clients. */
  const enders = new Set<() => void>();
  const kept = (end: () => void): (() => void) => {
    if (core.server === null) return end;
    enders.add(end);
    return () => void (enders.delete(end) && end());
  };
  const member = () => {
    caller.begin();
    if (core.name !== null) return core.program;
    throw invalidInput('this client is no member: connect with the option join');
  };
  const closed = new AbortController();
  const methods: Fleet = {
    watchMembers: (options) => {
      const { signal } = takes.watchMembers.options(options);
      caller.begin();
      if (core.name === null) return new MemberLists(core, signal).events;
      return core.program.watchMembers({ signal }, closed.signal);
    },
    setTags: (tags) => (core.server ?? member()).setTags(tags),
    handle: (topic, handler) => kept(member().handle(topic, handler)),
    onGap: (listener) => kept(member().onGap(listener)),
    flush: () => core.program.flush(),
    broadcast: (topic, data) => core.program.broadcast(topic, data),
    call: (...call) => core.program.call(...call),
  };
  const close = async (): Promise<void> => {
    if (core.server === null) return core.program.close();
    closed.abort();
    for (const end of enders) end();
    // Handlers that have begun may use the client, so it stays open until they have returned.
    if (enders.size > 0) await core.program.settle();
  };
  return { methods, close };
}
