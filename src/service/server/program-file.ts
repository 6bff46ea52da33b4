/**
 * Where the command's file is. The build replaces this module, because a bundle lies at another
 * depth of the package (bin/bundle.js).
 */

/** The address of bin/quorate.js. */
export function programFile(): URL {
  return new URL('../../../bin/quorate.js', import.meta.url);
}
