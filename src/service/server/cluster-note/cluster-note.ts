/**
 * The note that a data directory belongs to a cluster with members on other machines. It is kept in
 * the account's state directory, under the path of the data, so it outlasts a volume that is lost
 * or not mounted. lost-data.ts acts on it. A cluster on one machine has no note, so deleting its
 * directories begins anew.
 *
 * Invariant: the note is removed only when every other member is known to be on this machine.
 */

import { existsSync } from 'node:fs';
import * as fs from 'node:fs/promises';
import { join, resolve } from 'node:path';
import * as v from 'valibot';
import type { PeerAddresses } from '../../../core/base/encoding/address-list.ts';
import { hostOf, isLoopbackHost } from '../../../core/base/encoding/addresses.ts';
import type { Log } from '../../../core/base/log.ts';
import { utf8Bytes } from '../../../core/base/text/utf8.ts';
import { readChecked, writeChecked } from '../../../core/storage/disk/checked-file.ts';
import { promised } from '../../../core/storage/disk/disk-errors.ts';
import { notesDirectory } from '../../../core/transport/network/account-directories.ts';
import { sha256 } from '../data-directory/bootstrap.ts';
import { directoryAt } from '../data-directory/directory-access.ts';
import { isOnThisMachine } from '../own-machine.ts';

const format = 1;

/** How many members a note names, and how many addresses of each. A search dials all of them. */
const membersMax = 8;
const addressesEach = 2;

const noteSchema = v.object({
  data: v.string(),
  clusterName: v.string(),
  addresses: v.pipe(v.array(v.string()), v.nonEmpty()),
});

/** A data directory, the name of its cluster, and the addresses of members on other machines. */
export type Noted = v.InferOutput<typeof noteSchema>;

type Spans = (clusterName: string, far: readonly PeerAddresses[]) => void;

/** The note of one data directory. No method fails: a server runs without its note, and warns. */
export class ClusterNote {
  readonly #data: string;
  readonly #log: Log;
  readonly #spans: Spans;
  /** The arguments of the last `update`, as text. */
  #last = '';
  #writing: Promise<void> = Promise.resolve();
  #hasWarned = false;

  /** @param spans gets the members on other machines, whenever they may have changed */
  constructor(data: string, log: Log, spans: Spans = () => {}) {
    this.#spans = spans;
    this.#data = resolve(data);
    this.#log = log;
  }

  /** @returns null if there is no note */
  async read(): Promise<Noted | null> {
    if (!(await this.#exists())) return null;
    return readNote(this.#file().name).catch((error: Error) => this.#warn(error));
  }

  /** Writes or removes the note, in the background.
   * @param others the other members; one whose addresses are unknown has none */
  update(clusterName: string, others: readonly PeerAddresses[]): void {
    const text = JSON.stringify([clusterName, others]);
    if (text === this.#last) return;
    this.#last = text;
    this.#writing = this.#writing
      .then(() => (text === this.#last ? this.#store(clusterName, others) : undefined))
      .catch((error: Error) => void this.#warn(error));
  }

  /** Resolves when the updates so far have ended. */
  written(): Promise<void> {
    return this.#writing;
  }

  async #store(clusterName: string, others: readonly PeerAddresses[]): Promise<void> {
    const areNear = await Promise.all(others.map(isNear));
    const far = others.filter((_, at) => !areNear[at]);
    this.#spans(clusterName, far);
    const addresses = far
      .filter((member) => member.addresses.length > 0)
      .slice(0, membersMax)
      .flatMap((member) => member.addresses.slice(0, addressesEach));
    if (addresses.length > 0) {
      const { directory, name } = this.#file();
      await fs.mkdir(directory, { recursive: true, mode: 0o700 });
      const fields = { format, data: this.#data, clusterName, addresses: [...new Set(addresses)] };
      await promised((done) => writeChecked(directoryAt(directory), name, fields, done));
    } else if (far.length === 0 && (await this.#exists())) await fs.rm(this.#file().path);
  }

  async #exists(): Promise<boolean> {
    try {
      await fs.access(this.#file().path);
      return true;
    } catch {
      return false;
    }
  }

  #file() {
    const directory = notesDirectory();
    const name = `${sha256(utf8Bytes(this.#data))}.json`;
    return { directory, name, path: join(directory, name) };
  }

  #warn({ message: error }: Error): null {
    const event =
      'the note of this cluster is not usable: without its data, peers or expect, this server ' +
      'may create a second cluster; check XDG_STATE_HOME';
    if (!this.#hasWarned) this.#log.warn({ error }, event);
    this.#hasWarned = true;
    return null;
  }
}

/** One note for each cluster of the account's data directories that still exist. Notes with the
 * same name and a common member are of the same cluster. */
export async function notedClusters(): Promise<readonly Noted[]> {
  // An account without a home has no notes.
  const names = await Promise.try(() => fs.readdir(notesDirectory())).catch(() => []);
  const notes = await Promise.all(names.map((name) => readNote(name).catch(() => null)));
  const clusters: Noted[] = [];
  for (const note of notes) {
    if (note === null || !existsSync(note.data)) continue;
    const isSame = ({ clusterName, addresses }: Noted): boolean =>
      clusterName === note.clusterName && addresses.some((at) => note.addresses.includes(at));
    if (!clusters.some(isSame)) clusters.push(note);
  }
  return clusters;
}

function readNote(name: string): Promise<Noted> {
  return promised((done) =>
    readChecked(directoryAt(notesDirectory()), name, format, noteSchema, done),
  );
}

/** Whether a member is on this machine. Only such a member tells its loopback addresses. One
 * address of this machine proves nothing, because many machines have the same (172.17.0.1). */
async function isNear({ addresses }: PeerAddresses): Promise<boolean> {
  if (addresses.some((address) => isLoopbackHost(hostOf(address)))) return true;
  const areOwn = await Promise.all(addresses.map(isOnThisMachine));
  return areOwn.length > 0 && !areOwn.includes(false);
}
