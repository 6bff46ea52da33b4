// A job queue. `job-queue.ts NAME…` adds jobs, each name only once in 24 hours.
// `job-queue.ts` runs a worker. If it dies, other workers get its jobs.
import { setTimeout } from 'node:timers/promises';
import { asText, connect } from 'quorate';

const names = process.argv.slice(2);
const client = await connect();
for (const name of names) {
  const { seq } = await client.append(name, { stream: 'jobs', idempotencyKey: name });
  console.log(`${name} is job ${seq}`);
}
if (names.length === 0) {
  await client.consume({ stream: 'jobs', concurrency: 4, ttlMillis: 3000 }, async (job) => {
    const name = asText(job.data);
    console.log(`working on ${name}, delivery ${job.deliveries}`);
    const result = await setTimeout(200, name.toUpperCase()); // Your work goes here.
    // The work may be done twice, but the result is written exactly once.
    await job.ack([{ append: result, stream: 'results' }]);
  });
}
await client.close();
