/**
 * The type of a decoded protobuf message. The client library's type declarations use this type, so
 * it cannot be in wire/protobuf.ts: that file imports a package that users of the library do not
 * install.
 */

/** A decoded message of `quorate.v1`: an optional field is null if it is not set, never missing. */
export type Decoded<T> = T extends Uint8Array | string | number | boolean | null | undefined
  ? T
  : T extends readonly (infer Item)[]
    ? readonly Decoded<Item>[]
    : { readonly [K in keyof T]-?: Decoded<Exclude<T[K], undefined>> };
