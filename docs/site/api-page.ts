/**
 * The reference of the service quorate.v1: its methods and messages, with their comments.
 */

import { execFileSync } from 'node:child_process';
import { readFileSync } from 'node:fs';
import {
  createFileRegistry,
  type DescField,
  type DescMessage,
  type DescMethod,
  fromBinary,
  ScalarType,
} from '@bufbuild/protobuf';
import { FileDescriptorSetSchema } from '@bufbuild/protobuf/wkt';

const schema = 'src/proto/schemas/quorate/v1/quorate.proto';

/** Numbers of fields in descriptor.proto. A path of these and of indexes names a declaration. */
const pathPart = { messages: 4, services: 6, methods: 2, fields: 2, nestedMessages: 3 };

type Path = readonly number[];

/** The comment before a declaration, as one line. */
type CommentAt = (path: Path) => string;

const nameOf = (message: DescMessage): string => message.typeName.replace('quorate.v1.', '');

function linkTo(message: DescMessage): string {
  const name = nameOf(message);
  return `[${name}](#${name.toLowerCase().replaceAll('.', '')})`;
}

function typeOf(field: DescField): string {
  const { message, scalar = ScalarType.INT32, oneof } = field;
  const type = message ? linkTo(message) : ScalarType[scalar].toLowerCase();
  if (field.fieldKind === 'list') return `list of ${type}`;
  if (oneof) return `${type}, one of \`${oneof.name}\``;
  return field.proto.proto3Optional ? `optional ${type}` : type;
}

function methodRow(method: DescMethod, comment: string): string {
  const typeWith = (message: DescMessage, isStream: boolean): string =>
    `${isStream ? 'stream of ' : ''}${linkTo(message)}`;
  const request = typeWith(method.input, method.proto.clientStreaming);
  const response = typeWith(method.output, method.proto.serverStreaming);
  return `| \`${method.name}\` | ${request} → ${response} | ${comment} |\n`;
}

function messageSections(message: DescMessage, path: Path, commentAt: CommentAt): string {
  const rows = message.fields.map((field, at) => {
    const comment = commentAt([...path, pathPart.fields, at]);
    return `| \`${field.name}\` | ${typeOf(field)} | ${comment} |\n`;
  });
  const table = rows.length > 0 ? `| field | type | |\n|---|---|---|\n${rows.join('')}` : '';
  const nested = message.nestedMessages.map((each, at) =>
    messageSections(each, [...path, pathPart.nestedMessages, at], commentAt),
  );
  return [`### ${nameOf(message)}\n\n${commentAt(path)}\n\n${table}`, ...nested].join('\n');
}

/** The page, in Markdown. */
export function apiPage(): string {
  const built = execFileSync('node_modules/.bin/buf', ['build', '--path', schema, '-o', '-']);
  const files = createFileRegistry(fromBinary(FileDescriptorSetSchema, built));
  const file = files.getFile('quorate/v1/quorate.proto');
  if (file === undefined) throw new Error(`buf has not built ${schema}`);
  const locations = file.proto.sourceCodeInfo?.location ?? [];
  const comments = new Map(locations.map((one) => [one.path.join(), one.leadingComments]));
  const commentAt: CommentAt = (path) =>
    (comments.get(path.join()) ?? '').replace(/\s+/g, ' ').replaceAll('|', '\\|').trim();
  // The first paragraph of the file's comment only says what it is.
  const [, introduction = ''] = /^\/\/\n((?:\/\/.*\n)+)/m.exec(readFileSync(schema, 'utf8')) ?? [];
  const methods = file.services[0]?.methods.map((method, at) =>
    methodRow(method, commentAt([pathPart.services, 0, pathPart.methods, at])),
  );
  return [
    '# The API, field by field\n\n[gRPC and JSON](grpc.md) shows how to call these methods.\n',
    introduction.replace(/^\/\/ ?/gm, ''),
    `## Methods\n\n| method | messages | |\n|---|---|---|\n${methods?.join('')}`,
    '## Messages\n',
    ...file.messages.map((each, at) => messageSections(each, [pathPart.messages, at], commentAt)),
  ].join('\n');
}
