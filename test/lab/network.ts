/**
 * Hosts as network namespaces, connected by a bridge in another namespace. Each host has one
 * interface, eth0, whose other end is a port of the bridge. The machine's own interfaces are not
 * connected, and no route leads outside.
 * Faults affect pairs of hosts, in one direction: each port has a packet filter for its host. A cut
 * is silent, like a pulled cable between switches. For delays, groups of hosts get their own
 * bridges, with a process between them (`delay-line.py`).
 */

import { spawn } from 'node:child_process';
import { fileURLToPath } from 'node:url';
import { within } from '../support/process/servers.ts';
import { inside, newLabName, pidsInside, removeNamespace, removeStale } from './namespaces.ts';
import { hardwareAddress, packetFilter } from './packet-filter.ts';
import { runTool } from './system-tool.ts';

/** Maximum time until a port forwards after its link is up, milliseconds. 1 s was observed. */
const portMillis = 5000;

const delayLine = fileURLToPath(new URL('./delay-line.py', import.meta.url));

/** The network of one lab. Hosts are numbered from 1. */
export class Network {
  readonly name: string;
  readonly #addresses = new Map<number, string>();
  /** Share of frames lost from one host to another: `to` → `from` → share. */
  readonly #losses = new Map<number, Map<number, number>>();

  private constructor(name: string) {
    this.name = name;
  }

  /** Creates a network of `count` hosts. First removes what crashed labs left behind. */
  static async make(count: number): Promise<Network> {
    await removeStale();
    const network = new Network(newLabName());
    try {
      await runTool('ip', ['netns', 'add', network.#switch]);
      await network.#inSwitch(['link add bridge0 type bridge', 'link set bridge0 up']);
      for (let host = 1; host <= count; host++) await network.#addHost(host);
    } catch (error) {
      await network.remove();
      throw error;
    }
    return network;
  }

  get hosts(): readonly number[] {
    return [...this.#addresses.keys()];
  }

  get #switch(): string {
    return `${this.name}-switch`;
  }

  namespace(host: number): string {
    return `${this.name}-host${host}`;
  }

  /** The present address of a host. */
  address(host: number): string {
    const address = this.#addresses.get(host);
    if (address === undefined) throw new Error(`there is no host ${host}`);
    return address;
  }

  /** The words that run a command in a host. */
  command(host: number, words: readonly string[]): readonly string[] {
    return [...inside(this.namespace(host)), ...words];
  }

  pids(host: number): Promise<readonly number[]> {
    return pidsInside(this.namespace(host));
  }

  /** Drops everything from `from` to `to`. The other direction is unchanged. */
  cut(from: readonly number[], to: readonly number[]): Promise<void> {
    return this.lose(from, to, 1);
  }

  /** Drops everything between two sets, in both directions. Other hosts can still reach all. */
  async partition(some: readonly number[], others: readonly number[]): Promise<void> {
    await this.cut(some, others);
    await this.cut(others, some);
  }

  /** Drops everything between a host and all others. */
  isolate(host: number): Promise<void> {
    return this.partition(
      [host],
      this.hosts.filter((other) => other !== host),
    );
  }

  /** Drops a share of the frames from one set to another; 0: none. */
  async lose(from: readonly number[], to: readonly number[], share: number): Promise<void> {
    for (const receiver of to) {
      const losses = this.#losses.get(receiver) ?? new Map<number, number>();
      this.#losses.set(receiver, losses);
      for (const sender of from) if (sender !== receiver) losses.set(sender, share);
    }
    await this.#setFilters(to);
  }

  /** Ends all cuts and losses. */
  async heal(): Promise<void> {
    const ports = [...this.#losses.keys()];
    this.#losses.clear();
    await this.#setFilters(ports);
  }

  /** Limits the sending rate of a host; null: no limit. Packets are lost after waiting 400 ms. */
  async limitRate(host: number, kbitPerSecond: number | null): Promise<void> {
    const on = `qdisc replace dev eth0 root tbf rate ${kbitPerSecond}kbit burst 16kb latency 400ms`;
    const words = kbitPerSecond === null ? 'qdisc del dev eth0 root' : on;
    await runTool('tc', ['-n', this.namespace(host), ...words.split(' ')]);
  }

  /**
   * Delays all frames between groups of hosts, until the network is removed. Call it once, with
   * every host in a group. Cuts and losses work as before.
   * @param roundTripMillis for each pair of groups, by their places in `groups`.
   * @throws Error without python3 or /dev/net/tun.
   */
  async delay(
    groups: readonly (readonly number[])[],
    roundTripMillis: readonly (readonly number[])[],
  ): Promise<void> {
    await this.#inSwitch(
      groups.flatMap((hosts, at) => [
        `link add group${at} up type bridge`,
        `tuntap add tap${at} mode tap`,
        `link set tap${at} master group${at} up`,
        ...hosts.map((host) => `link set port${host} master group${at}`),
      ]),
    );
    const order = {
      devices: groups.map((_, at) => `tap${at}`),
      receivers: Object.fromEntries(
        groups.flatMap((hosts, at) => hosts.map((host) => [hardwareAddress(host), at])),
      ),
      millis: roundTripMillis.map((row) => row.map((millis) => millis / 2)),
    };
    const [file, ...words] = [...inside(this.#switch), 'python3', delayLine, JSON.stringify(order)];
    const child = spawn(file as string, words, { stdio: ['pipe', 'pipe', 'inherit'] });
    const ready = new Promise((resolve, reject) => {
      const advice = 'delays need /dev/net/tun and python3 (bin/install-tools.sh lab)';
      child.stdout.once('data', resolve);
      child.once('error', reject).once('exit', () => reject(new Error(advice)));
    });
    await within(10_000, 'the start of the delays', ready);
    for (const device of order.devices) await this.#untilForwarding(device);
  }

  /** Unplugs a host: its interface goes down, and its routes disappear. */
  async linkDown(host: number): Promise<void> {
    await this.#inHost(host, ['link set eth0 down']);
  }

  /** Plugs a host in again and restores its routes. The switch may need a second to notice. */
  async linkUp(host: number): Promise<void> {
    await this.#inHost(host, ['link set eth0 up', ...routes]);
    await this.#untilForwarding(`port${host}`);
  }

  async #untilForwarding(port: string): Promise<void> {
    const giveUpAt = performance.now() + portMillis;
    const words = ['-n', this.#switch, 'link', 'show', 'dev', port];
    while (!(await runTool('bridge', words)).includes('state forwarding')) {
      if (performance.now() > giveUpAt) throw new Error(`${port} of the switch stays down`);
      await new Promise((wake) => setTimeout(wake, 50));
    }
  }

  /** Gives a host another address. The old one disappears immediately. */
  async readdress(host: number, generation: number): Promise<void> {
    const address = addressOf(host, generation);
    const words = ['address flush dev eth0', `address add ${address}/16 dev eth0`, ...routes];
    await this.#inHost(host, words);
    this.#addresses.set(host, address);
  }

  /** Kills all processes in the network, and removes it. */
  async remove(): Promise<void> {
    const listed = await runTool('ip', ['netns', 'list']);
    const names = listed.split('\n').map((line) => line.split(' ')[0] ?? '');
    for (const name of names) if (name.startsWith(`${this.name}-`)) await removeNamespace(name);
  }

  async #addHost(host: number): Promise<void> {
    const namespace = this.namespace(host);
    const mac = hardwareAddress(host);
    await runTool('ip', ['netns', 'add', namespace]);
    await this.#inSwitch([
      `link add port${host} type veth peer name eth0 address ${mac} netns ${namespace}`,
      `link set port${host} master bridge0 up`,
    ]);
    await runTool('tc', ['-n', this.#switch, 'qdisc', 'add', 'dev', `port${host}`, 'clsact']);
    // Without lo a host cannot reach its own address.
    await this.#inHost(host, ['link set lo up', 'link set eth0 up']);
    await this.readdress(host, 0);
  }

  async #setFilters(ports: readonly number[]): Promise<void> {
    const lines = ports.map((port) => {
      const rules = [...(this.#losses.get(port) ?? [])]
        .filter(([, lossShare]) => lossShare > 0)
        .map(([from, lossShare]) => ({ from, lossShare }));
      const where = `filter replace dev port${port} egress pref 1 handle 1`;
      return `${where} bpf direct-action bytecode "${packetFilter(rules)}"`;
    });
    await runTool('tc', ['-n', this.#switch, '-batch', '-'], `${lines.join('\n')}\n`);
  }

  #inSwitch(lines: readonly string[]): Promise<string> {
    return runTool('ip', ['-n', this.#switch, '-batch', '-'], `${lines.join('\n')}\n`);
  }

  #inHost(host: number, lines: readonly string[]): Promise<string> {
    return runTool('ip', ['-n', this.namespace(host), '-batch', '-'], `${lines.join('\n')}\n`);
  }
}

/** mDNS needs a route for multicast. It disappears with the link or the address. */
const routes = ['route replace 224.0.0.0/4 dev eth0'];

function addressOf(host: number, generation: number): string {
  return `10.66.${generation}.${host}`;
}

let found: Promise<string | null> | null = null;

/** Why this machine does not support labs; null: it does. Tested only once. */
export function whyNoLab(): Promise<string | null> {
  found ??= tryOut();
  return found;
}

async function tryOut(): Promise<string | null> {
  if (process.platform !== 'linux') return 'it needs network namespaces, which only Linux has';
  if (process.getuid?.() !== 0) return 'it needs root, to make network namespaces';
  try {
    await runTool('nsenter', ['--version']);
    const network = await Network.make(2);
    try {
      await network.isolate(1);
      const [file, ...words] = network.command(1, ['true']);
      await runTool(file as string, words);
    } finally {
      await network.remove();
    }
    return null;
  } catch (error) {
    return (error as Error).message;
  }
}
