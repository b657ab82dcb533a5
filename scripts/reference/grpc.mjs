// The page of the public gRPC API, from the comments in proto/barnabas/v1.
import fs from 'node:fs';
import path from 'node:path';
import protobuf from 'protobufjs';
import { code, page, prose, table } from './markdown.mjs';

const link = (name) => `[${name}](#${name.toLowerCase()})`;

export function grpcPage(root) {
  const directory = path.join(root, 'proto/barnabas/v1');
  const parsed = new protobuf.Root();
  for (const file of fs.readdirSync(directory).sort()) {
    protobuf.parse(fs.readFileSync(path.join(directory, file), 'utf8'), parsed, {
      keepCase: true,
      alternateCommentMode: true,
    });
  }
  const all = parsed.lookup('barnabas.v1').nestedArray.toSorted((a, b) => (a.name < b.name ? -1 : 1));
  const typeOf = (name) => (all.some((item) => item.name === name) ? link(name) : name);
  const streamTypeOf = (isStream, name) => `${isStream ? 'stream of ' : ''}${typeOf(name)}`;
  const labelOf = ({ repeated, map, keyType, partOf, options }) =>
    map
      ? `map from ${keyType} to `
      : repeated
        ? 'repeated '
        : options?.proto3_optional
          ? 'optional '
          : partOf
            ? `one of \`${partOf.name}\`: `
            : '';
  const sections = (kind, headings, rowsOf) =>
    all
      .filter((item) => item instanceof kind)
      .map((item) => [`### ${item.name}`, prose(item.comment ?? ''), table(headings, rowsOf(item))]);
  return page(
    'gRPC API',
    'The package `barnabas.v1`, defined in [proto/barnabas/v1](../../proto/barnabas/v1). See [API](../api.md) for an introduction.',
    '## Services',
    sections(protobuf.Service, ['Method', 'Request', 'Response', 'Description'], ({ methodsArray }) =>
      methodsArray.map((item) => [
        code(item.name),
        streamTypeOf(item.requestStream, item.requestType),
        streamTypeOf(item.responseStream, item.responseType),
        prose(item.comment ?? ''),
      ]),
    ),
    '## Messages',
    sections(protobuf.Type, ['Field', 'Type', 'Description'], ({ fieldsArray }) =>
      fieldsArray.map((field) => [
        code(field.name),
        `${labelOf(field)}${typeOf(field.type)}`,
        prose(field.comment ?? ''),
      ]),
    ),
    '## Enums',
    sections(protobuf.Enum, ['Value', 'Number', 'Description'], ({ values, comments }) =>
      Object.entries(values).map(([name, number]) => [code(name), number, prose(comments[name] ?? '')]),
    ),
  );
}
