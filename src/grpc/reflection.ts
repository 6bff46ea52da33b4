/**
 * Server reflection: describes services to tools such as grpcurl, so that they need no `.proto`
 * file. The descriptions are made from the tables that also encode the messages. Source: gRPC's
 * file `reflection.proto`, and Protocol Buffers' `descriptor.proto`.
 */

import { assert } from '../base/assert.js';
import { statusCode } from './grpc-status.js';
import { type Service, streaming } from './methods.js';
import {
  bool,
  bytes,
  type Field,
  int,
  MessageType,
  message,
  optional,
  ProtobufWriter,
  repeated,
  string,
  type ValueOf,
  type Writable,
} from './protobuf.js';

/** The content of one `.proto` file. */
export interface ProtoFile {
  readonly package: string;
  /** By name, without the package. */
  readonly services: Readonly<Record<string, Service>>;
  /** All messages that the services use, by name. */
  readonly messages: Readonly<Record<string, MessageType>>;
}

const Named = new MessageType({ name: string(1) });

const FieldDescriptor = new MessageType({
  name: string(1),
  number: int(3),
  label: int(4),
  type: int(5),
  type_name: string(6),
  oneof_index: optional(int(9)),
});

const EnumValue = new MessageType({ name: string(1), number: optional(int(2)) });

const EnumDescriptor = new MessageType({ name: string(1), value: repeated(message(2, EnumValue)) });

const MessageDescriptor = new MessageType({
  name: string(1),
  field: repeated(message(2, FieldDescriptor)),
  enum_type: repeated(message(4, EnumDescriptor)),
  oneof_decl: repeated(message(8, Named)),
});

const MethodDescriptor = new MessageType({
  name: string(1),
  input_type: string(2),
  output_type: string(3),
  client_streaming: bool(5),
  server_streaming: bool(6),
});

const ServiceDescriptor = new MessageType({
  name: string(1),
  method: repeated(message(2, MethodDescriptor)),
});

const FileDescriptor = new MessageType({
  name: string(1),
  package: string(2),
  message_type: repeated(message(4, MessageDescriptor)),
  service: repeated(message(6, ServiceDescriptor)),
  syntax: string(12),
});

export const ReflectionRequest = new MessageType({
  file_by_filename: optional(string(3)),
  file_containing_symbol: optional(string(4)),
  list_services: optional(string(7)),
});

export const ReflectionResponse = new MessageType({
  original_request: message(2, ReflectionRequest),
  file_descriptor_response: message(4, new MessageType({ files: repeated(bytes(1)) })),
  list_services_response: message(6, new MessageType({ service: repeated(message(1, Named)) })),
  error_response: message(7, new MessageType({ error_code: int(1), error_message: string(2) })),
});

/** The numbers of field types and labels in descriptors. */
const types = { number: 3, id: 3, bool: 8, string: 9, message: 11, bytes: 12, enum: 14 } as const;
const labels = { single: 1, repeated: 3 } as const;

/** Both versions of the reflection service, by their full names. */
export function reflectionServices(files: readonly ProtoFile[]): Readonly<Record<string, Service>> {
  const service = {
    ServerReflectionInfo: streaming(ReflectionRequest, ReflectionResponse, (call) => ({
      message: (request) => call.send({ original_request: request, ...answer(files, request) }),
      ended: () => call.end(),
      cancelled: () => undefined,
    })),
  };
  return {
    'grpc.reflection.v1.ServerReflection': service,
    'grpc.reflection.v1alpha.ServerReflection': service,
  };
}

function answer(
  files: readonly ProtoFile[],
  request: ValueOf<typeof ReflectionRequest>,
): Writable<typeof ReflectionResponse.fields> {
  if (request.list_services !== undefined) {
    const service = files.flatMap((file) =>
      Object.keys(file.services).map((name) => ({ name: `${file.package}.${name}` })),
    );
    return { list_services_response: { service } };
  }
  const { file_by_filename: fileName, file_containing_symbol: symbol = '' } = request;
  const file = files.find(
    (one) => nameOf(one) === fileName || symbol.startsWith(`${one.package}.`),
  );
  if (file === undefined) {
    return { error_response: { error_code: statusCode.notFound, error_message: 'not found' } };
  }
  const encoded = new ProtobufWriter().encode(FileDescriptor, describeFile(file));
  return { file_descriptor_response: { files: [encoded] } };
}

function nameOf(file: ProtoFile): string {
  return `${file.package}.proto`;
}

function describeFile(file: ProtoFile): Writable<typeof FileDescriptor.fields> {
  const messages = Object.entries(file.messages);
  const typeName = (type: MessageType): string => {
    const [name] = messages.find(([, each]) => each === type) ?? [];
    assert(name !== undefined, 'a file names all its messages');
    return `.${file.package}.${name}`;
  };
  const service = Object.entries(file.services).map(([name, methods]) => ({
    name,
    method: Object.entries(methods).map(([name, method]) => ({
      name,
      input_type: typeName(method.request),
      output_type: typeName(method.response),
      client_streaming: 'open' in method,
      server_streaming: 'open' in method || method.sendsMany === true,
    })),
  }));
  const message_type = messages.map(([name, type]) => ({ name, ...describe(type, typeName) }));
  return { name: nameOf(file), package: file.package, message_type, service, syntax: 'proto3' };
}

/** The fields of a message. An enum is nested in it, and named after its field. */
function describe(
  type: MessageType,
  typeName: (type: MessageType) => string,
): Writable<typeof MessageDescriptor.fields> {
  const enum_type: Writable<typeof EnumDescriptor.fields>[] = [];
  const oneof_decl: { readonly name: string }[] = [];
  const field = type.names.map((name) => {
    const { number, kind, isRepeated, initial, ...rest } = type.fields[name] as Field<unknown>;
    const label = isRepeated ? labels.repeated : labels.single;
    const plain = { name, number, label, type: types[kind] };
    if (rest.type !== null) return { ...plain, type_name: typeName(rest.type()) };
    if (rest.valueNames !== undefined) {
      const own = name.replace(/^./, (letter) => letter.toUpperCase());
      enum_type.push({
        name: own,
        value: rest.valueNames.map((name, number) => ({ name, number })),
      });
      return { ...plain, type_name: `${typeName(type)}.${own}` };
    }
    if (initial !== undefined) return plain;
    // Old compilers do not know the word `optional`. A `oneof` with one field means the same.
    const oneof_index = oneof_decl.push({ name: `optional_${name}` }) - 1;
    return { ...plain, oneof_index };
  });
  return { field, enum_type, oneof_decl };
}
