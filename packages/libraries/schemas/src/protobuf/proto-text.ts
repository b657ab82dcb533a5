/** Prints a .proto file deterministically. */
import type { Options, ProtoEnum, ProtoField, ProtoFile, ProtoMessage } from './proto-file.js';

const LAST_NUMBER = 536_870_911;

export function printProto(file: ProtoFile): string {
  const { syntax, package: name, imports, messages, enums, services, options } = file;
  const isEdition = !syntax.startsWith('proto');
  const parts = [
    [`${isEdition ? 'edition' : 'syntax'} = "${syntax}";`],
    name === '' ? [] : [`package ${name};`],
    imports.map(({ path, isPublic }) => `import ${isPublic ? 'public ' : ''}"${path}";`),
    optionLines(options, ''),
    ...enums.map((protoEnum) => enumLines(protoEnum, '')),
    ...messages.map((message) => messageLines(message, '')),
    ...services.map((service) => [
      `service ${service.name} {`,
      ...service.methods.map((method) => {
        const [request, response] = [
          `${method.isRequestStream ? 'stream ' : ''}${method.request}`,
          `${method.isResponseStream ? 'stream ' : ''}${method.response}`,
        ];
        return `  rpc ${method.name} (${request}) returns (${response});`;
      }),
      '}',
    ]),
  ];
  return `${parts.flatMap((lines) => (lines.length === 0 ? [] : [lines.join('\n')])).join('\n\n')}\n`;
}

function messageLines(message: ProtoMessage, indent: string): readonly string[] {
  const inner = `${indent}  `;
  const plainFields = message.fields.filter(({ oneof }) => oneof === undefined);
  const oneofs = new Set(message.fields.flatMap(({ oneof }) => (oneof === undefined ? [] : [oneof])));
  return [
    `${indent}message ${message.name} {`,
    ...optionLines(message.options, inner),
    ...reservedLines(message, inner),
    ...plainFields.map((field) => fieldLine(field, inner)),
    ...[...oneofs].flatMap((name) => [
      `${inner}oneof ${name} {`,
      ...message.fields.flatMap((field) => (field.oneof === name ? [fieldLine(field, `${inner}  `)] : [])),
      `${inner}}`,
    ]),
    ...message.enums.flatMap((protoEnum) => enumLines(protoEnum, inner)),
    ...message.messages.flatMap((message) => messageLines(message, inner)),
    `${indent}}`,
  ];
}

function reservedLines({ reserved, extensionRanges }: ProtoMessage, indent: string): readonly string[] {
  const range = ([from, to]: readonly [number, number]) =>
    from === to ? `${from}` : `${from} to ${to >= LAST_NUMBER ? 'max' : to}`;
  return [
    ...reserved.map((item) => `${indent}reserved ${typeof item === 'string' ? JSON.stringify(item) : range(item)};`),
    ...extensionRanges.map((extensionRange) => `${indent}extensions ${range(extensionRange)};`),
  ];
}

function fieldLine({ name, number, label, type, keyType, options }: ProtoField, indent: string): string {
  const optionTexts = Object.entries(options).map(([key, value]) => `${key} = ${valueText(value, key)}`);
  const brackets = optionTexts.length === 0 ? '' : ` [${optionTexts.join(', ')}]`;
  const description =
    keyType === undefined ? `${label === undefined ? '' : `${label} `}${type}` : `map<${keyType}, ${type}>`;
  return `${indent}${description} ${name} = ${number}${brackets};`;
}

function enumLines({ name, values, options }: ProtoEnum, indent: string): readonly string[] {
  return [
    `${indent}enum ${name} {`,
    ...optionLines(options, `${indent}  `),
    ...values.map(([value, number]) => `${indent}  ${value} = ${number};`),
    `${indent}}`,
  ];
}

function optionLines(options: Options, indent: string): readonly string[] {
  return Object.entries(options)
    .toSorted(([one], [other]) => (one < other ? -1 : 1))
    .map(([key, value]) => `${indent}option ${key} = ${valueText(value, key)};`);
}

/** Options whose values are enum names, which are printed without quotes. */
const ENUM_VALUES = /^(optimize_for|ctype|jstype|retention|idempotency_level)$|^features\./;

function valueText(value: unknown, key: string): string {
  if (typeof value !== 'string') return String(value);
  return ENUM_VALUES.test(key) || (key === 'default' && /^[A-Z][A-Z0-9_]*$/.test(value))
    ? value
    : JSON.stringify(value);
}
