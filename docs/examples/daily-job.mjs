/**
 * A job that is due once a day, started by cron on each of several machines: one does it, whatever
 * their clocks say. The lock keeps two from doing it at once; that it was done is in a key, for
 * anyone who comes a minute later. If its machine dies in the middle, the next start does it again.
 *
 * Usage, in a crontab: 0 3 * * * node daily-job.mjs
 */

import { hostname } from 'node:os';
import { asText, connect, QuorateError } from 'quorate';

const today = new Date().toISOString().slice(0, 10);

const client = await connect();
try {
  const lock = await client.lock('report', { waitMillis: 0, value: hostname() });
  if (asText((await client.get('report/last'))?.value) === today) {
    console.log(`the report of ${today} was written before`);
  } else {
    await writeReport(lock);
    // Rejected with FENCED, as each page is, if the lock was lost: then another one is at it.
    await client.put('report/last', today, { fence: lock });
    console.log(`wrote the report of ${today}`);
  }
} catch (error) {
  if (!(error instanceof QuorateError && error.code === 'LOCKED')) throw error;
  console.log(`not now: ${error.message}`);
} finally {
  // It gives the lock back, too.
  await client.close();
}

/** The work itself. It ends early when the lock is lost. If it learns of that too late, the servers
 * reject its pages. */
async function writeReport(lock) {
  for (let page = 1; page <= 3; page++) {
    lock.signal.throwIfAborted();
    await client.append(`page ${page} of ${today}`, { stream: 'reports', fence: lock });
  }
}
