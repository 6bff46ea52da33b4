/**
 * Loaded into a server before its program: its disk does what the file BAD_DISK says, as long as
 * that file is there. `fail`: the next write that has to be on disk when it returns fails, and
 * those behind it succeed, as after an error that the system has told once. `slow 100`: each of
 * them takes that many milliseconds longer.
 */

import fs from 'node:fs';
import { syncBuiltinESMExports } from 'node:module';

const order = process.env.BAD_DISK;
const { open, write, writev } = fs;
/** Descriptors of files that are written through. */
const synchronous = new Set();

fs.open = (path, flags, ...rest) => {
  const done = rest.pop();
  open(path, flags, ...rest, (error, descriptor) => {
    if (typeof flags === 'number' && flags & fs.constants.O_DSYNC) synchronous.add(descriptor);
    else synchronous.delete(descriptor);
    done(error, descriptor);
  });
};

const slipping =
  (real) =>
  (descriptor, ...rest) => {
    const done = rest.pop();
    const what =
      synchronous.has(descriptor) && fs.existsSync(order) ? fs.readFileSync(order, 'utf8') : '';
    if (what === 'fail') {
      fs.unlinkSync(order);
      const error = Object.assign(new Error('EIO: i/o error, write'), { code: 'EIO', errno: -5 });
      setImmediate(done, error, 0);
    } else if (what.startsWith('slow ')) {
      const millis = Number(what.slice('slow '.length));
      real(descriptor, ...rest, (...reported) => setTimeout(done, millis, ...reported));
    } else real(descriptor, ...rest, done);
  };
fs.write = slipping(write);
fs.writev = slipping(writev);
syncBuiltinESMExports();
