/**
 * A program that hosts counters for entities.ts and for the lab, and answers their calls.
 */

import { connect } from '../../dist/program/index.js';

let client;
let counters;

const calls = {
  async start({ targets, name }) {
    client = await connect({ targets, join: true });
    counters = client.entities(name, {
      load: ({ storage }) => ({ sum: storage.get('sum') ?? 0 }),
      methods: {
        async transfer(counter, to, { storage }) {
          await counters.get(to).add(1);
          counter.sum -= 1;
          storage.put('sum', counter.sum);
        },
        add(counter, amount, { storage, setAlarm }) {
          if (counter.sum === 0) setAlarm(86_400_000);
          counter.sum += amount;
          storage.put('sum', counter.sum);
          return counter.sum;
        },
      },
      alarm: () => {},
      // 100,000 first calls outlast the default, so the further calls would load them again.
      idleMillis: 600_000,
    });
    await counters.ready();
  },
  metrics: () => counters.metrics(),
  stop: () => client.close(),
};

process.on('message', async ({ id, call, ask }) => {
  try {
    process.send({ id, give: await calls[call](ask) });
  } catch (error) {
    process.send({ id, fault: `${error.code}: ${error.message}` });
  }
});
process.on('disconnect', () => process.exit());
