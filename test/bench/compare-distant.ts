/**
 * The part of the comparison that runs in the clients' network namespace. Its argument is an
 * `Order` as JSON. It sends the `Outcome` to its parent.
 */

import { play } from '../demo/scene.ts';
import { measureHere } from './compare-rounds.ts';

await play(600_000, async (scene) => {
  const outcome = await measureHere(scene, JSON.parse(process.argv[2] ?? ''));
  await new Promise((sent) => process.send?.(outcome, sent));
});
