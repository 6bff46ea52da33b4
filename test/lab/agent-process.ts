/**
 * The lab's side of an agent, which runs clients in a host. An agent ends with `end`, with the
 * lab's namespaces, or with this process.
 */

import { fileURLToPath } from 'node:url';
import { CalledProcess } from '../support/process/called-process.ts';
import type { AgentCalls } from './agent-calls.ts';

const program = fileURLToPath(new URL('./agent.ts', import.meta.url));

/** One agent. */
export class AgentProcess extends CalledProcess<AgentCalls> {
  /** @param prefix the words that run a command in the agent's host. */
  constructor(prefix: readonly string[]) {
    super([...prefix, process.execPath, program]);
  }
}
