/**
 * Runs test files one after another, as the runner sends them. They share the modules that are
 * loaded and the code that V8 has optimised, which cost a simulated cluster about two seconds.
 *
 * A file has ended when a process of its own would exit: when nothing keeps the event loop alive.
 * After a failure this process does exit, so no file inherits what a failed one has left.
 */

import { pathToFileURL } from 'node:url';

process.on('message', async ({ path, env, endMark }) => {
  for (const name of Object.keys(process.env)) delete process.env[name];
  Object.assign(process.env, env);
  // uvu would run the suites of the earlier files again. This is its list before the first suite.
  globalThis.UVU_QUEUE.splice(0, Number.POSITIVE_INFINITY, [null]);
  // uvu sets the code when all tests have ended. Until then the file counts as failed.
  process.exitCode = 1;
  process.channel.unref();
  process.once('beforeExit', () => {
    if (process.exitCode !== 0) return;
    process.channel?.ref();
    process.stdout.write(endMark);
  });
  await import(pathToFileURL(path));
});
