/**
 * Server reflection: describes services to tools such as grpcurl, so that they need no `.proto`
 * file. Source: grpc.io, "Reflection".
 */

import { type DescFile, toBinary } from '@bufbuild/protobuf';
import { FileDescriptorProtoSchema } from '@bufbuild/protobuf/wkt';
import type { Writable } from '../../../core/wire/protobuf.ts';
import {
  ReflectionRequest,
  ReflectionResponse,
} from '../../../proto/generated/grpc/reflection/v1/reflection.ts';
import { descriptors } from '../../proto/descriptors.ts';
import { statusCode } from '../../proto/grpc/grpc-status.ts';
import type { Call, MessageReceiver, Service } from './methods.ts';

/** Both versions of the reflection service, by their full names.
 * @param names the full names of the services to describe. Their `.proto` files must import no
 *   other files */
export function reflectionServices(names: readonly string[]): Readonly<Record<string, Service>> {
  const open = (call: Call<ReflectionResponse>): MessageReceiver<ReflectionRequest> => ({
    message: (request) => call.send({ original_request: request, ...answer(names, request) }),
    ended: () => call.end(),
    cancelled: () => undefined,
  });
  const service = {
    ServerReflectionInfo: { request: ReflectionRequest, response: ReflectionResponse, open },
  };
  return {
    'grpc.reflection.v1.ServerReflection': service,
    'grpc.reflection.v1alpha.ServerReflection': service,
  };
}

function answer(
  names: readonly string[],
  request: ReflectionRequest,
): Writable<ReflectionResponse> {
  if (request.list_services !== undefined) {
    return { list_services_response: { service: names.map((name) => ({ name })) } };
  }
  const { file_by_filename: fileName, file_containing_symbol: symbol = '' } = request;
  const file = names
    .map((name) => descriptors().getService(name)?.file as DescFile)
    .find(({ proto }) => proto.name === fileName || symbol.startsWith(`${proto.package}.`));
  if (file === undefined) {
    return { error_response: { error_code: statusCode.notFound, error_message: 'not found' } };
  }
  return { file_descriptor_response: { files: [toBinary(FileDescriptorProtoSchema, file.proto)] } };
}
