/** A record as a whole, and keys and values in the forms in which people read them. */
import { button, bytes, element } from './elements.js';
import { jsonView } from './json-view.js';
import { time, zone } from './times.js';

/** In a row of a table. */
export function shortCell(cell) {
  if (cell === null) return element('span', { class: 'soft' }, 'null');
  if (cell.decoded !== undefined) {
    return element('span', { class: 'short', title: `Decoded with schema ${cell.decoded.schema}` }, cell.decoded.json);
  }
  const text = cell.text ?? `0x${cell.hex}`;
  return element('span', { class: 'short' }, cell.cut ? `${text}… (${bytes(cell.size)})` : text);
}

/** `way`: who has read it. */
export function wholeRecord({ partition, offset, timestamp, key, value, headers }, sendAgain, way) {
  return element(
    'div',
    { class: 'whole' },
    element(
      'p',
      { class: 'soft' },
      `Partition ${partition}, offset ${offset}, ${time(timestamp)} ${zone()}`,
      button('Edit and produce', sendAgain, 'small'),
    ),
    way,
    part('Key', key),
    part('Value', value),
    headers.map(([name, cell]) => part(`Header ${name}`, cell)),
  );
}

/** Text, laid out where it is JSON, or hexadecimal; the first that fits is shown. */
function part(title, cell) {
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
  const place = element('pre', {}, forms[0][1]());
  const buttons = forms.map(([name, textOf], index) => {
    const made = button(name, () => {
      place.replaceChildren(textOf());
      for (const one of buttons) one.setAttribute('aria-pressed', String(one === made));
    });
    made.setAttribute('aria-pressed', String(index === 0));
    return made;
  });
  const copied = button('Copy', () => copy(place.textContent));
  return element(
    'section',
    {},
    element('h3', {}, title, element('span', { class: 'soft' }, ` ${bytes(cell.size)}`)),
    element('div', { class: 'forms' }, buttons, copied),
    place,
  );
}

const hexOf = (text) =>
  Array.from(new TextEncoder().encode(text), (byte) => byte.toString(16).padStart(2, '0')).join('');

/** As hexdump -C has it: offset, 16 bytes, and what of them is text. */
function hexLines(hex) {
  const pairs = hex.match(/../g) ?? [];
  const lines = [];
  for (let at = 0; at < pairs.length; at += 16) {
    const line = pairs.slice(at, at + 16);
    const text = line.map((byte) => {
      const code = Number.parseInt(byte, 16);
      return code >= 32 && code < 127 ? String.fromCharCode(code) : '.';
    });
    lines.push(`${at.toString(16).padStart(8, '0')}  ${line.join(' ').padEnd(47)}  ${text.join('')}`);
  }
  return lines.join('\n');
}

export function base64Of(hex) {
  const pairs = hex.match(/../g) ?? [];
  return btoa(pairs.map((byte) => String.fromCharCode(Number.parseInt(byte, 16))).join(''));
}

/** Browsers give pages without TLS no clipboard, but let them copy what is selected. */
export async function copy(text) {
  if (navigator.clipboard !== undefined) return navigator.clipboard.writeText(text);
  const area = element('textarea', {}, text);
  (document.querySelector('dialog[open]') ?? document.body).append(area);
  area.select();
  document.execCommand('copy');
  area.remove();
}
