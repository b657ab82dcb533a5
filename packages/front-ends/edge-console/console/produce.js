/** The dialog for producing a record manually. */
import { area, choice, dialog, field } from './dialog.js';
import { change } from './gateway.js';

const FORMS = [
  ['text', 'text'],
  ['hex', 'hexadecimal'],
  ['null', 'null'],
];

/** `record` holds the form's initial values, in the format in which the gateway returns records. */
export function produceDialog(topic, partitions, record) {
  const partitionChoices = Array.from({ length: partitions }, (_, partition) => [String(partition), String(partition)]);
  const headers = (record?.headers ?? []).map(([name, cell]) => `${name}=${cell?.text ?? ''}`);
  return dialog({
    title: `Produce to ${topic}`,
    fields: [
      choice('Partition', 'partition', [['', 'by key'], ...partitionChoices]),
      choice('Key format', 'keyForm', FORMS, record === undefined ? 'text' : formOf(record.key)),
      field('Key', 'key', { value: textOf(record?.key), autocomplete: 'off', spellcheck: 'false' }),
      choice('Value format', 'valueForm', FORMS, record === undefined ? 'text' : formOf(record.value)),
      area('Value', 'value', { value: textOf(record?.value), rows: 8 }),
      area('Headers', 'headers', { value: headers.join('\n'), rows: 2, hint: 'One NAME=VALUE per line' }),
    ],
    action: 'Produce',
    send: async (input) => {
      const created = {
        topic,
        ...(input.partition !== '' && { partition: Number(input.partition) }),
        // A blank field means a null key. To send an empty key, use hexadecimal.
        key: input.keyForm === 'text' && input.key === '' ? null : bytesOf(input.keyForm, input.key),
        value: bytesOf(input.valueForm, input.value.replaceAll('\r\n', '\n')),
        headers: headersOf(input.headers),
      };
      return change('produce', created);
    },
  });
}

const formOf = (cell) => (cell === null ? 'null' : cell.text === undefined ? 'hex' : 'text');
const textOf = (cell) => cell?.text ?? cell?.hex ?? '';

function bytesOf(form, text) {
  if (form === 'null') return null;
  return form === 'hex' ? { hex: text.replace(/\s/g, '') } : { text };
}

/** Header names may repeat. */
function headersOf(text) {
  const lines = text.split(/\r?\n/).filter((line) => line.trim() !== '');
  return lines.map((line) => {
    const index = line.indexOf('=');
    if (index < 1) throw new Error(`Expected a header as NAME=VALUE, got: ${line}`);
    return { name: line.slice(0, index), value: { text: line.slice(index + 1) } };
  });
}
