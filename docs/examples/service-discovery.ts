// Service discovery. `service-discovery.ts ADDRESS` registers an instance for as long as it runs.
// `service-discovery.ts` prints the addresses of all instances whenever they change.
import { once } from 'node:events';
import { setTimeout } from 'node:timers/promises';
import { asText, connect } from 'quorate';

const [address] = process.argv.slice(2);
const client = await connect();
while (address) {
  try {
    const lease = await client.lease({ ttlMillis: 3000 });
    const lost = once(lease.signal, 'abort'); // After a long outage or pause, register again.
    await client.put(`instances/${address}`, address, { lease });
    await lost;
  } catch (error) {
    console.error(`cannot register: ${error}`);
    await setTimeout(1000);
  }
}
const instances = await client.liveMap({ prefix: 'instances/' });
for await (const now of instances.changes()) {
  const addresses = [...now.values()].map((value) => asText(value));
  console.log(`instances: [${addresses.sort().join(', ')}]`);
}
