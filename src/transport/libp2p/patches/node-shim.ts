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
      let resolve: PromiseWithResolvers<T>['resolve'] | undefined;
      let reject: PromiseWithResolvers<T>['reject'] | undefined;
      // The executor runs before the constructor returns, so both are set below.
      const promise = new this<T>((onResolve, onReject) => {
        resolve = onResolve;
        reject = onReject;
      });
      return {
        promise,
        resolve: resolve as PromiseWithResolvers<T>['resolve'],
        reject: reject as PromiseWithResolvers<T>['reject'],
      };
    },
  });
}
