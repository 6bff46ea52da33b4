/**
 * Runs the lines of the shell. Most are commands of `quorate`, over the connection of the shell.
 * The shell adds commands of its own, for a shared value and for what lasts longer than a line,
 * such as a lock. One parser reads them all. The first line that needs a client opens it, and it
 * stays open; `connect` changes its servers.
 */

import type { Command } from 'commander';
import { CommandError, hasCode } from '../../../core/base/errors.ts';
import { printable } from '../../../core/base/text/one-line.ts';
import type { Lock } from '../../client/calls/lock-calls.ts';
import type { Client } from '../../client/client.ts';
import { heldFence, readName, readTargets } from '../common/arguments.ts';
import { outputFlushed, print, type ShellSide } from '../common/context.ts';
import { describeError, type Ending, exitCodes, UsageError } from '../common/error-text.ts';
import type { GlobalOptions } from '../common/global-options.ts';
import { unlessAborted } from '../common/interruptible.ts';
import { runCommandLine, suggest } from '../common/usage.ts';
import { refuseOtherKind } from '../locks/etcd-lock.ts';
import { streamOption } from '../streams/read.ts';
import { argumentBytes } from '../text/argument-bytes.ts';
import { shownData } from '../text/notation.ts';
import { terminalText } from '../text/printable.ts';

/** The key of the store that the shell's commands `write`, `value` and `guess` use. */
const guessedKey = 'value';

/** Commands that do not work in the shell. */
const outside: readonly string[] = ['start', 'dev', 'shell', 'completion', 'doctor'];

/** What the shell needs to run commands. */
export interface ShellDeps {
  /** Builds the parser for one line of the shell. */
  readonly program: (ending: Ending, shell: ShellSide) => Command;
  readonly open: (options: GlobalOptions) => Promise<Client>;
}

/** The state of a shell: its connection, its default stream and its locks. */
export class ShellCommands {
  #options: GlobalOptions;
  readonly #deps: ShellDeps;
  #client: Promise<Client> | null = null;
  readonly #locks = new Map<string, Lock>();
  /** Aborted by Ctrl-C, to end the line that is running. */
  #lineAbort = new AbortController();
  /** The default stream. */
  #stream = 'log';
  /** True after the command `exit`. */
  isClosed = false;

  /** @param options the global options with which `quorate shell` was started */
  constructor(options: GlobalOptions, deps: ShellDeps) {
    this.#options = options;
    this.#deps = deps;
  }

  /** Runs one line to its end, and prints its result or error. */
  async run(line: string): Promise<void> {
    this.#lineAbort = new AbortController();
    const ending: Ending = { code: exitCodes.done };
    try {
      await runCommandLine(this.#program(ending), parserArguments(splitLine(line)));
      // This ends the line on which the terminal has echoed ^C.
      if (ending.code === exitCodes.interrupted) print('');
    } catch (error) {
      // After Ctrl-C, no message is needed.
      if (!this.#lineAbort.signal.aborted) print(`error: ${describeError(error)}`);
    }
    await outputFlushed();
  }

  /** Interrupts the running line. @returns false if it was interrupted before, but still runs */
  interrupt(): boolean {
    if (this.#lineAbort.signal.aborted) return false;
    this.#lineAbort.abort();
    return true;
  }

  /** Completions for the last word of a line, and that word as typed. */
  complete(line: string): [string[], string] {
    const args = line.trimStart().split(/\s+/);
    const behind = args.length > 1 && args[0] === 'quorate' ? args.slice(1) : args;
    const found = suggest(this.#program({ code: 0 }), behind).candidates;
    return [found.map(({ word }) => `${word} `), args.at(-1) ?? ''];
  }

  async close(): Promise<void> {
    const client = this.#client;
    this.#client = null;
    // The locks need no release here: closing the client revokes their leases.
    this.#locks.clear();
    const connected = await client?.catch(() => null);
    await connected?.close();
  }

  #program(ending: Ending): Command {
    const shell: ShellSide = {
      options: this.#options,
      defaults: { [streamOption]: this.#stream },
      client: () => this.#connected(),
      signal: this.#lineAbort.signal,
    };
    const program = this.#deps.program(ending, shell);
    this.#addOwn(program.commandsGroup('Only in the shell:'));
    return program;
  }

  /** Adds the commands that only the shell has. They use its connection and take no options. */
  #addOwn(program: Command): void {
    const add = (usage: string, help: string, run: (text: string) => Promise<string>): Command =>
      program
        .command(usage)
        .description(help)
        .configureHelp({ showGlobalOptions: false })
        .action(async (...given: unknown[]) => {
          const command = given.at(-1) as Command;
          if (Object.keys(program.opts()).length > 0)
            throw new UsageError(`${command.name()} takes no options`);
          const reported = await run(command.args.join(' '));
          if (reported !== '') print(reported);
        });
    add('connect <servers>', 'connect to a member by its name, or to HOST:PORT[,…]', (servers) =>
      this.#connect(servers),
    );
    add('write <value...>', 'set the shared value (the key "value")', (value) =>
      this.#write(value),
    );
    add('value', 'print the shared value; read without options does the same', () => this.#value());
    add('guess <value...>', 'compare with the shared value', (value) => this.#guess(value));
    add('use <stream>', 'set the default stream (at first: log)', async (stream) => {
      this.#stream = readName(stream);
      return '';
    });
    add(
      'hold <name>',
      'hold a lock until unlock, connect or exit; lock NAME does the same',
      (name) => this.#hold(name),
    );
    add('unlock <name>', 'release a lock', (name) => this.#unlock(name));
    add('leader <name>', 'print the leader of an election', (name) => this.#leader(name));
    add('exit', 'leave the shell', async () => {
      this.isClosed = true;
      return '';
    }).alias('quit');
  }

  /**
   * The shell's command `connect`. The old connection and its locks end only when the new one
   * works.
   */
  async #connect(servers: string): Promise<string> {
    const options = {
      ...this.#options,
      targets: await this.#addressesOf(readTargets(servers, [])),
    };
    const opening = this.#deps.open(options);
    const client = await unlessAborted(opening, this.#lineAbort.signal).catch((error: unknown) => {
      // After Ctrl-C the attempt may still succeed, and its client must then be closed.
      opening.then((late) => late.close()).catch(() => {});
      throw error;
    });
    const released = [...this.#locks.keys()].map((name) => `; released "${printable(name)}"`);
    await this.close();
    this.#options = options;
    this.#client = opening;
    return `connected to ${client.address}${released.join('')}`;
  }

  /** Replaces names of members by their addresses. Other names are hosts; digits are a port. */
  async #addressesOf(targets: readonly string[]): Promise<readonly string[]> {
    const mayBeName = (target: string): boolean => !/[:/]|^[\d.]+$/.test(target);
    if (!targets.some(mayBeName)) return targets;
    const status = await this.#connected()
      .then((client) => client.status(this.#limits))
      // The servers of the current connection may be gone. All names are then taken as host names.
      .catch(() => null);
    this.#lineAbort.signal.throwIfAborted();
    return targets.flatMap((target) => {
      const member = status?.members.findLast(({ name }) => name === target);
      if (member === undefined || !mayBeName(target)) return [target];
      if (member.addresses.length > 0) return member.addresses;
      throw new CommandError(`no address of ${target} is known: write HOST:PORT`);
    });
  }

  async #write(value: string): Promise<string> {
    const client = await this.#connected();
    const { revision } = await client.put(guessedKey, argumentBytes(value), {
      ...heldFence(),
      ...this.#limits,
    });
    return `written, revision ${revision}`;
  }

  async #value(): Promise<string> {
    const pair = await (await this.#connected()).get(guessedKey, this.#limits);
    return pair === null ? 'no value was written yet' : terminalText(pair.value);
  }

  async #guess(value: string): Promise<string> {
    const pair = await (await this.#connected()).get(guessedKey, this.#limits);
    if (pair === null) return 'no value was written yet';
    return Buffer.compare(argumentBytes(value), pair.value) === 0
      ? 'yes, that is the value'
      : 'no, the value is different';
  }

  /**
   * Acquires a lock for the shell. Does not wait if the lock is taken, because the shell runs only
   * one command at a time.
   */
  async #hold(name: string): Promise<string> {
    if (this.#locks.get(name)?.signal.aborted === false) return 'already held';
    const client = await this.#connected();
    const { signal } = this.#lineAbort;
    await refuseOtherKind(client, { name: readName(name), other: 'etcd' }, { signal });
    try {
      const lock = await client.lock(readName(name), { waitMillis: 0, signal });
      this.#locks.set(name, lock);
      return `held, token ${lock.token}`;
    } catch (error) {
      if (!hasCode(error, 'LOCKED')) throw error;
      throw new CommandError(`${error.message}; lock "${name}" --wait 30s waits for it`);
    }
  }

  async #unlock(name: string): Promise<string> {
    const lock = this.#locks.get(name);
    if (lock === undefined) throw new UsageError('this shell does not hold that lock');
    this.#locks.delete(name);
    await lock.release();
    return lock.signal.aborted ? 'already lost' : 'released';
  }

  async #leader(name: string): Promise<string> {
    const leader = await (await this.#connected()).leader(readName(name), this.#limits);
    return leader === null ? 'there is no leader' : shownData(leader.value);
  }

  /** The options that let Ctrl-C abort a request of the current line. */
  get #limits(): { readonly signal: AbortSignal } {
    return { signal: this.#lineAbort.signal };
  }

  /** The client that all lines share. An interrupted line no longer waits for it. */
  #connected(): Promise<Client> {
    return unlessAborted(this.#opened(), this.#lineAbort.signal);
  }

  /** Opens the client on first use, and again after a failure. */
  async #opened(): Promise<Client> {
    this.#client ??= this.#deps.open(this.#options);
    try {
      return await this.#client;
    } catch (error) {
      this.#client = null;
      throw error;
    }
  }
}

/**
 * Rewrites a typed line for the parser. Without further arguments, `read` and `lock NAME` mean the
 * shell's own commands `value` and `hold`.
 */
function parserArguments(typed: readonly string[]): readonly string[] {
  const args = typed[0] === 'quorate' ? typed.slice(1) : typed;
  const [first = '', name = '-'] = args;
  if (outside.includes(first)) {
    throw new UsageError(
      `"${first}" does not work in the shell: leave it, then run quorate ${first}`,
    );
  }
  if (first === 'read' && args.length === 1) return ['value'];
  if (first === 'lock' && args.length === 2 && !name.startsWith('-')) return ['hold', name];
  return args;
}

/**
 * Matches the parts of a line, in this order of groups: the contents of '…', the contents of "…",
 * an escaped character, plain text, spaces, an unclosed quote.
 */
const parts = /'([^']*)'|"((?:[^"\\]|\\.)*)"|\\(.)|([^\s'"\\]+)|(\s+)|(.)/gs;

/**
 * Splits a line at spaces outside quotes, as system shells do, but without variables, patterns or
 * pipes. '…' is taken literally; in "…" only \" and \\ are escapes.
 * @throws UsageError for an unclosed quote
 */
export function splitLine(line: string): readonly string[] {
  const args: string[] = [];
  let isWithin = false;
  for (const [, single, double, escaped, plain, space, open] of line.matchAll(parts)) {
    if (open !== undefined) {
      throw new UsageError(`missing closing ${open}; for the character itself, write \\${open}`);
    }
    if (space !== undefined) {
      isWithin = false;
      continue;
    }
    const part = single ?? double?.replace(/\\(["\\])/g, '$1') ?? escaped ?? plain ?? '';
    if (isWithin) args.push(`${args.pop() ?? ''}${part}`);
    else args.push(part);
    isWithin = true;
  }
  return args;
}
