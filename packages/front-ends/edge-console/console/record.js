/** The detail view of a record, and the display formats of keys and values. */
import { button, bytes, element } from './elements.js';
import { jsonView } from './json-view.js';
import { time, zone } from './time-zone.js';

/** A shortened key or value for a table row. */
export function shortCell(cell) {
  if (cell === null) return element('span', { class: 'soft' }, 'null');
  if (cell.decoded !== undefined) {
    return element('span', { class: 'short', title: `Decoded with schema ${cell.decoded.schema}` }, cell.decoded.json);
  }
  const text = cell.text ?? `0x${cell.hex}`;
  return element('span', { class: 'short' }, cell.cut ? `${text}… (${bytes(cell.size)})` : text);
}

/** `readersView` is the element that lists the groups that have consumed the record. */
export function recordDetails({ partition, offset, timestamp, key, value, headers }, resend, readersView) {
  return element(
    'div',
    { class: 'whole' },
    element(
      'p',
      { class: 'soft' },
      `Partition ${partition}, offset ${offset}, ${time(timestamp)} ${zone()}`,
      resend && button('Edit and produce', resend, 'small'),
    ),
    readersView,
    renderPart('Key', key),
    renderPart('Value', value),
    headers.map(([name, cell]) => renderPart(`Header ${name}`, cell)),
  );
}

/** Offers formatted JSON, text and hexadecimal views. The first applicable one is shown initially. */
function renderPart(title, cell) {
  if (cell === null) return element('section', {}, element('h3', {}, title), element('pre', { class: 'soft' }, 'null'));
  const json = cell.text === undefined ? undefined : jsonView(cell.text);
  const forms = [
    cell.decoded !== undefined && [
      `Schema ${cell.decoded.schema}`,
      () => jsonView(cell.decoded.json) ?? cell.decoded.json,
    ],
    json !== undefined && ['JSON', () => json],
    cell.text !== undefined && ['Text', () => cell.text],
    ['Hex', () => hexLines(cell.hex ?? hexOf(cell.text))],
    cell.text === undefined && ['Base64', () => base64Of(cell.hex)],
  ].filter(Boolean);
  const container = element('pre', {}, forms[0][1]());
  const buttons = forms.map(([name, textOf], index) => {
    const node = button(name, () => {
      container.replaceChildren(textOf());
      for (const button of buttons) button.setAttribute('aria-pressed', String(button === node));
    });
    node.setAttribute('aria-pressed', String(index === 0));
    return node;
  });
  const copied = button('Copy', () => copy(container.textContent));
  return element(
    'section',
    {},
    element('h3', {}, title, element('span', { class: 'soft' }, ` ${bytes(cell.size)}`)),
    element('div', { class: 'forms' }, buttons, copied),
    container,
  );
}

const hexOf = (text) =>
  Array.from(new TextEncoder().encode(text), (byte) => byte.toString(16).padStart(2, '0')).join('');

/** Formats bytes like hexdump -C: the offset, 16 bytes, and their printable characters. */
function hexLines(hex) {
  const pairs = hex.match(/../g) ?? [];
  const lines = [];
  for (let index = 0; index < pairs.length; index += 16) {
    const line = pairs.slice(index, index + 16);
    const text = line.map((byte) => {
      const code = Number.parseInt(byte, 16);
      return code >= 32 && code < 127 ? String.fromCharCode(code) : '.';
    });
    lines.push(`${index.toString(16).padStart(8, '0')}  ${line.join(' ').padEnd(47)}  ${text.join('')}`);
  }
  return lines.join('\n');
}

export function base64Of(hex) {
  const pairs = hex.match(/../g) ?? [];
  return btoa(pairs.map((byte) => String.fromCharCode(Number.parseInt(byte, 16))).join(''));
}

/** The Clipboard API is unavailable without TLS, but copying the selection still works. */
export async function copy(text) {
  if (navigator.clipboard !== undefined) return navigator.clipboard.writeText(text);
  const area = element('textarea', {}, text);
  (document.querySelector('dialog[open]') ?? document.body).append(area);
  area.select();
  document.execCommand('copy');
  area.remove();
}
