/** Writes a record by hand. */
import { area, choice, dialog, field } from './dialog.js';
import { change } from './gateway.js';

const FORMS = [
  ['text', 'text'],
  ['hex', 'hexadecimal'],
  ['null', 'null'],
];

/** `record`: what the form begins with, in the shape that the gateway shows records in. */
export function produceDialog(topic, partitions, record) {
  const each = Array.from({ length: partitions }, (_, partition) => [String(partition), String(partition)]);
  const headers = (record?.headers ?? []).map(([name, cell]) => `${name}=${cell?.text ?? ''}`);
  return dialog({
    title: `Produce to ${topic}`,
    fields: [
      choice('Partition', 'partition', [['', 'by key'], ...each]),
      choice('Key format', 'keyForm', FORMS, record === undefined ? 'text' : formOf(record.key)),
      field('Key', 'key', { value: textOf(record?.key), autocomplete: 'off', spellcheck: 'false' }),
      choice('Value format', 'valueForm', FORMS, record === undefined ? 'text' : formOf(record.value)),
      area('Value', 'value', { value: textOf(record?.value), rows: 8 }),
      area('Headers', 'headers', { value: headers.join('\n'), rows: 2, hint: 'One NAME=VALUE per line' }),
    ],
    action: 'Produce',
    send: async (given) => {
      const made = {
        topic,
        ...(given.partition !== '' && { partition: Number(given.partition) }),
        // A key that is left empty is no key: an empty one is written in hexadecimal.
        key: given.keyForm === 'text' && given.key === '' ? null : bytesOf(given.keyForm, given.key),
        value: bytesOf(given.valueForm, given.value.replaceAll('\r\n', '\n')),
        headers: headersOf(given.headers),
      };
      return change('produce', made);
    },
  });
}

const formOf = (cell) => (cell === null ? 'null' : cell.text === undefined ? 'hex' : 'text');
const textOf = (cell) => cell?.text ?? cell?.hex ?? '';

function bytesOf(form, text) {
  if (form === 'null') return null;
  return form === 'hex' ? { hex: text.replace(/\s/g, '') } : { text };
}

/** Names may repeat. */
function headersOf(text) {
  const lines = text.split(/\r?\n/).filter((line) => line.trim() !== '');
  return lines.map((line) => {
    const at = line.indexOf('=');
    if (at < 1) throw new Error(`Expected a header as NAME=VALUE, got: ${line}`);
    return { name: line.slice(0, at), value: { text: line.slice(at + 1) } };
  });
}
