/** Support for the Avro schema format. */
import type { SchemaLanguage } from '../schema.js';
import { avroProblems } from './avro-compatibility.js';
import { parseAvro } from './avro-model.js';
import type { AvroSchema } from './avro-model.js';

export const avro: SchemaLanguage<AvroSchema> = {
  parse: parseAvro,
  problems: (reader, writer, names) => avroProblems(reader.type, writer.type, names),
  // Serializers of generated classes send their schema with all referenced types inlined.
  isFormOf: (given, stored) => given.canonical === stored.resolved().canonical,
};
