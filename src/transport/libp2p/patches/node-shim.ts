/**
 * Adds `Promise.withResolvers` to Node 20, because libp2p's dependencies call it. It does nothing
 * where the method exists (Node 22 and later). Every file that imports libp2p must import this one
 * first. Source: ECMAScript 2024, 27.2.4.9.
 */

if (typeof Promise.withResolvers !== 'function') {
  Object.defineProperty(Promise, 'withResolvers', {
    configurable: true,
    writable: true,
    value: function withResolvers<T>(this: PromiseConstructor): PromiseWithResolvers<T> {
      const made = {} as PromiseWithResolvers<T>;
      // The executor runs before the constructor returns, so the result has both functions.
      made.promise = new this<T>((resolve, reject) => Object.assign(made, { resolve, reject }));
      return made;
    },
  });
}
