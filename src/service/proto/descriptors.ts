/**
 * The schemas of src/proto/schemas as data, for JSON and reflection. They are decoded at their
 * first use, because most servers need neither.
 */

import { createFileRegistry, type FileRegistry, fromBinary } from '@bufbuild/protobuf';
import { base64Decode } from '@bufbuild/protobuf/wire';
import { FileDescriptorSetSchema } from '@bufbuild/protobuf/wkt';
import { descriptorSet } from '../../proto/generated/descriptors.ts';

let registry: FileRegistry | null = null;

/** Returns the registry with the descriptors of all `.proto` files, services and messages. */
export function descriptors(): FileRegistry {
  registry ??= createFileRegistry(fromBinary(FileDescriptorSetSchema, base64Decode(descriptorSet)));
  return registry;
}
