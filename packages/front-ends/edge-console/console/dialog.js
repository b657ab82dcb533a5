/** Form dialogs for changes. A dialog stays open and shows the error until the gateway accepts the change. */
import { button, element, notice } from './elements.js';

/**
 * Create fields with the functions below. `send` receives their values by name. Resolves with the result of `send`, or
 * with undefined if the dialog is cancelled.
 */
export function dialog({ title, text, fields = [], action, isDangerous = false, send }) {
  return new Promise((resolve) => {
    let result;
    const problem = element('div', { role: 'status' });
    const submit = element('button', { class: isDangerous ? 'danger' : 'main' }, action);
    const form = element(
      'form',
      {},
      element('h2', {}, title),
      text && element('p', {}, text),
      fields,
      problem,
      element(
        'div',
        { class: 'actions' },
        button('Cancel', () => node.close()),
        submit,
      ),
    );
    const node = element('dialog', {}, form);
    form.addEventListener('submit', async (event) => {
      event.preventDefault();
      submit.disabled = true;
      problem.replaceChildren();
      try {
        result = (await send(Object.fromEntries(new FormData(form)))) ?? {};
        node.close();
      } catch (error) {
        problem.replaceChildren(notice('bad', error.message));
      } finally {
        submit.disabled = false;
      }
    });
    node.addEventListener('close', () => {
      node.remove();
      resolve(result);
    });
    document.body.append(node);
    node.showModal();
  });
}

/** Confirms an irreversible action by making the user type the resource's name. */
export function confirmByName({ title, text, name, action, send }) {
  return dialog({
    title,
    text,
    action,
    isDangerous: true,
    fields: [field(`Type ${name} to confirm`, 'typed', { required: true, autocomplete: 'off', spellcheck: 'false' })],
    send: ({ typed }) => {
      if (typed !== name) throw new Error('The name does not match.');
      return send();
    },
  });
}

export function field(title, name, attributes = {}) {
  const { hint, ...more } = attributes;
  return labelled(title, element('input', { name, type: 'text', ...more }), hint);
}

export function area(title, name, { value = '', hint, ...more } = {}) {
  return labelled(title, element('textarea', { name, rows: 4, spellcheck: 'false', ...more }, value), hint);
}

/** Choices are `[value, text]`. */
export function choice(title, name, choices, chosen) {
  const options = choices.map(([value, text]) => element('option', { value, selected: value === chosen }, text));
  return labelled(title, element('select', { name }, options));
}

let fields = 0;

export function labelled(title, control, hint) {
  fields += 1;
  control.id = `field-${fields}`;
  if (hint !== undefined) control.setAttribute('aria-describedby', `hint-${fields}`);
  return element(
    'div',
    { class: 'field' },
    element('label', { for: control.id }, title),
    control,
    hint && element('small', { id: `hint-${fields}` }, hint),
  );
}

/** Parses one `key=value` pair per line. */
export function pairsOf(text) {
  const lines = text
    .split('\n')
    .map((line) => line.trim())
    .filter((line) => line !== '' && !line.startsWith('#'));
  return Object.fromEntries(
    lines.map((line) => {
      const index = line.indexOf('=');
      if (index < 1) throw new Error(`Expected KEY=VALUE, got: ${line}`);
      return [line.slice(0, index).trim(), line.slice(index + 1).trim()];
    }),
  );
}

/** Parses an optional number. */
export const optionalNumber = (text) => (text === '' || text === undefined ? undefined : Number(text));
