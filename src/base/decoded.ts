/**
 * The type of a decoded message. The library's declarations use it, so it is apart from
 * proto/protobuf.ts, which imports a package that programs do not install.
 */

/** A decoded message of `quorate.v1`: an optional field is null if it is not set, never missing. */
export type Decoded<T> = T extends Uint8Array | string | number | boolean | null | undefined
  ? T
  : T extends readonly (infer Item)[]
    ? readonly Decoded<Item>[]
    : { readonly [K in keyof T]-?: Decoded<Exclude<T[K], undefined>> };
