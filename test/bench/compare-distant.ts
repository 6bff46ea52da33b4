/**
 * The part of the comparison that runs in the clients' network namespace. Its argument is an
 * `Order` as JSON. It sends each `Outcome` to its parent.
 */

import { play } from '../demo/scene.ts';
import { measureHere, type Order } from './compare-stages.ts';

const order: Order = JSON.parse(process.argv[2] ?? '');

await play((600 + 200 * order.effort.seconds) * 1000, async (scene) => {
  const sending: Promise<unknown>[] = [];
  await measureHere(scene, order, (outcome) => {
    sending.push(new Promise((sent) => process.send?.(outcome, sent)));
  });
  await Promise.all(sending);
});
