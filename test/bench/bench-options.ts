/**
 * The settings of `make bench`, all of them checked before it begins, and how long it will take.
 */

import { type KeysOptions, keysPieces } from './keys.js';
import { appendPoints, type Point, readPoints } from './points.js';
import type { Settings } from './settings.js';
import { type StorageOptions, storagePieces } from './storage.js';

/** Parts that can be asked for alone, in the order in which they are measured. */
export const benchParts = ['appends', 'reads', 'failover', 'queue', 'storage', 'keys'] as const;

/** One of them. */
export type BenchPart = (typeof benchParts)[number];

/** What is measured, and how much of it. */
export interface BenchOptions {
  readonly parts: readonly BenchPart[];
  /** Loads on three servers. */
  readonly points: readonly Point[];
  /** Of each load, in each round. */
  readonly seconds: number;
  readonly rounds: number;
  readonly kills: number;
  readonly storage: StorageOptions;
  readonly keys: KeysOptions;
  /** A file for every figure; empty: none. */
  readonly json: string;
}

/** What a load takes beside its measured time, a round beside its loads, and a kill: seconds. */
const perLoadSeconds = 1;
const perRoundSeconds = 15;
const perKillSeconds = 2;
const queueSeconds = 45;
/** Of each piece, measured with the sizes that are the default. */
const perStoragePieceSeconds = 100;
const perKeysPieceSeconds = 80;

/** Reads them; faults are the settings' to tell. */
export function readBenchOptions(settings: Settings): BenchOptions {
  const parts = settings.some('ONLY', benchParts);
  const isAsked = (part: BenchPart): boolean =>
    settings.text('ONLY') !== '' && parts.includes(part);
  const pieces = [
    ...(isAsked('storage') ? storagePieces : []),
    ...(isAsked('keys') ? keysPieces : []),
  ];
  const isPartial = settings.text('PART') !== '';
  if (isPartial && pieces.length === 0) {
    settings.reject('PART is for ONLY=storage or ONLY=keys');
  }
  const chosen = isPartial && pieces.length > 0 ? settings.some('PART', pieces) : null;
  const isChosen = (piece: (typeof pieces)[number]): boolean => chosen?.includes(piece) ?? true;
  return {
    parts,
    points: [
      ...(parts.includes('appends') ? appendPoints : []),
      ...(parts.includes('reads') ? readPoints : []),
    ],
    seconds: settings.number('SECONDS', 3),
    rounds: settings.whole('ROUNDS', 3),
    kills: settings.whole('KILLS', 20),
    storage: {
      pieces: parts.includes('storage') ? storagePieces.filter(isChosen) : [],
      records: settings.whole('RECORDS', 10_000_000),
      stateBytes: settings.number('STATE_MB', 500) * 1e6,
      seconds: settings.number('SECONDS', 5),
    },
    keys: {
      pieces: parts.includes('keys') ? keysPieces.filter(isChosen) : [],
      keys: settings.whole('KEYS', 1_000_000),
      watches: settings.whole('WATCHES', 100_000),
      reported: settings.whole('TOLD', 10_000),
      leases: settings.whole('LEASES', 100_000),
    },
    json: settings.text('JSON'),
  };
}

/** How long it should take on a machine with nothing else to do; smaller sizes take less. */
export function expectedSeconds(options: BenchOptions): number {
  const { parts, points, rounds, seconds, kills, storage, keys } = options;
  const round = points.length * (seconds + perLoadSeconds) + perRoundSeconds;
  return (
    (points.length > 0 ? rounds * round : 0) +
    (parts.includes('failover') ? kills * perKillSeconds : 0) +
    (parts.includes('queue') ? queueSeconds : 0) +
    storage.pieces.length * perStoragePieceSeconds +
    keys.pieces.length * perKeysPieceSeconds
  );
}
