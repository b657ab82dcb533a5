/** A queue's dead letters: a table that loads them in pages, and the dialogs that redrive or discard them. */
import { dialog } from './dialog.js';
import { badge, button, count, element, notice, pluralize, timeCell } from './elements.js';
import { change, fetchJson, may } from './gateway.js';
import { recordDetails, shortCell } from './record.js';
import { zone } from './time-zone.js';

const SKIP_REASONS = {
  NOT_OPEN: 'already redriven, discarded or deleted by retention',
  CALLER_GAVE_UP: 'the caller has given up. To run such a request again, select that option when you redrive it',
  CONTENT_OMITTED: 'the record was too large, so only a reference to it was kept',
  UNKNOWN_PARTITION: 'the queue no longer consumes the original partition',
  IN_PROGRESS: 'the same record has already been redriven, and is not finished yet',
  TOO_MANY_REDRIVEN: 'too many redriven records are unfinished. Try again once the consumers have caught up',
};

/** The prefix of the headers that hold a letter's origin and reason. */
const ADDED_HEADERS = '__dlq.errors.';

const nameOf = ({ partition, offset }) => `${partition}:${offset}`;
const describe = (selection) => (selection === 'all' ? 'all dead letters' : pluralize(selection.length, 'dead letter'));

/** Resolves with the section's `parts`, and with the `total` if the first page has all letters. */
export async function deadLetterSection(queue, signal, report) {
  const { groupId: group, deadLetterTopic: topic } = queue;
  if (!may(queue, 'read-dead-letters'))
    return { parts: notice('info', `Viewing dead letters requires READ on the topic ${topic}.`) };
  const canSelect = may(queue, 'discard');
  /** The position that each checkbox selects. */
  const boxes = new Map();
  const selected = () => [...boxes].filter(([box]) => box.checked).map(([, position]) => position);
  const status = element('div', { class: 'status', role: 'status' });
  const body = element('tbody', { change: () => update() });
  const everyBox = element('input', { type: 'checkbox', 'aria-label': 'Select all shown dead letters' });
  everyBox.addEventListener('change', () => {
    for (const box of boxes.keys()) box.checked = everyBox.checked;
    update();
  });
  const forSelected = [
    may(queue, 'redrive') && button('Redrive selected', () => redriveDialog(queue, selected(), report)),
    button('Discard selected', () => discardDialog(queue, selected(), report)),
  ].filter(Boolean);
  let next;
  const more = button('Load more', async () => {
    const shown = body.children.length;
    more.disabled = true;
    await load().catch((error) => status.replaceChildren(notice('bad', error.message)));
    more.disabled = false;
    body.children[shown]?.querySelector('input, button').focus();
  });

  function update() {
    const { length } = selected();
    for (const control of forSelected) control.disabled = length === 0;
    everyBox.checked = length > 0 && length === boxes.size;
    everyBox.indeterminate = length > 0 && length < boxes.size;
    status.textContent = `${count(boxes.size)} shown${length > 0 ? `, ${count(length)} selected` : ''}`;
  }

  async function load() {
    const page = await fetchJson('dead-letters', { group, next }, signal);
    for (const letter of page.letters) {
      const box = element('input', { type: 'checkbox', 'aria-label': `Select dead letter ${nameOf(letter.position)}` });
      boxes.set(box, letter.position);
      body.append(letterRow(topic, letter, canSelect && box));
    }
    next = page.next;
    more.hidden = next === '';
    update();
  }

  try {
    await load();
  } catch (error) {
    return { parts: notice('warn', `Cannot list the dead letters: ${error.message}`) };
  }
  const total = next === '' ? boxes.size : undefined;
  if (total === 0) return { total, parts: element('p', { class: 'empty' }, 'There are no dead letters.') };
  const heads = [
    canSelect && [everyBox],
    ['Position'],
    ['Reason'],
    ['Attempts', 'number wide'],
    [`Time (${zone()})`, 'wide'],
    ['Key'],
    ['Value'],
  ].filter(Boolean);
  const head = element(
    'tr',
    {},
    heads.map(([title, kind]) => element('th', { class: kind, scope: 'col' }, title)),
  );
  const discardAll = button('Discard all', () => discardDialog(queue, 'all', report));
  const parts = [
    element(
      'div',
      { class: 'toolbar' },
      status,
      canSelect && element('div', { class: 'actions' }, forSelected, discardAll),
    ),
    element(
      'div',
      { class: 'panel' },
      element(
        'div',
        { class: 'scroll', tabindex: 0, role: 'region', 'aria-label': 'Dead letters' },
        element('table', {}, element('thead', {}, head), body),
      ),
      more,
    ),
  ];
  return { total, parts };
}

function letterRow(topic, letter, box) {
  const { position, reason, attempts, timestamp, key, value, omitted, callerGaveUp } = letter;
  let details;
  const toggle = async () => {
    opener.setAttribute('aria-expanded', String(details === undefined));
    if (details !== undefined) {
      details.remove();
      details = undefined;
      return;
    }
    const cell = element('td', { colspan: row.children.length }, 'Loading…');
    details = element('tr', { class: 'details' }, cell);
    row.after(details);
    const origin = `Originally at offset ${letter.offset} of ${letter.topic}-${letter.partition}.`;
    const outcome = element(
      'p',
      { class: 'breaks' },
      `${origin} Abandoned after ${pluralize(attempts, 'attempt')}: `,
      reason,
    );
    cell.replaceChildren(
      await fetchJson('record', { topic, ...position }).then(
        (record) => {
          const headers = record.headers.filter(([name]) => !name.startsWith(ADDED_HEADERS));
          return recordDetails({ ...record, headers }, undefined, outcome);
        },
        (error) => notice('bad', error.message),
      ),
    );
  };
  const opener = element(
    'button',
    { type: 'button', class: 'opener', 'aria-expanded': 'false', click: toggle },
    nameOf(position),
  );
  const row = element(
    'tr',
    {},
    box && element('td', {}, box),
    element('td', { class: 'line' }, opener),
    element(
      'td',
      { class: 'reason' },
      element('span', { class: 'short' }, reason),
      callerGaveUp && badge('warn', 'caller gave up'),
    ),
    element('td', { class: 'number wide' }, count(attempts)),
    element('td', { class: 'time wide' }, timeCell(timestamp)),
    element('td', { class: 'data key' }, shortCell(key)),
    element(
      'td',
      { class: 'data value' },
      omitted === '' ? shortCell(value) : element('span', { class: 'soft' }, `Omitted: ${omitted}`),
    ),
  );
  return row;
}

/** `selection` is `all`, or a list of positions. */
export async function redriveDialog({ groupId: group, unsupported }, selection, report) {
  const requests = element('input', { type: 'checkbox', name: 'includeRequests' });
  const done = await dialog({
    title: `Redrive ${describe(selection)}`,
    text: unsupported
      ? 'Sends the dead letters back to their original topics. Every consumer group that reads those topics receives them again.'
      : 'Delivers the records to this queue again, with fresh attempts. No other consumer receives them.',
    fields: [
      !unsupported && element('label', { class: 'check' }, requests, 'Also run requests whose callers have given up'),
    ],
    action: 'Redrive',
    send: async () =>
      unsupported
        ? { count: (await change('redrive', { group })).sent, skipped: [] }
        : change('redrive-letters', { group, selection, includeRequests: requests.checked }),
  });
  if (done !== undefined) await report(outcomeOf(done, `Sent ${pluralize(done.count, 'record')} back.`));
}

async function discardDialog({ groupId: group }, selection, report) {
  const done = await dialog({
    title: `Discard ${describe(selection)}`,
    text: `${selection === 'all' ? 'This includes those that are not shown. ' : ''}Discarded dead letters cannot be redriven. They remain in the dead letter topic until retention deletes them.`,
    action: 'Discard',
    isDangerous: true,
    send: () => change('discard-letters', { group, selection }),
  });
  if (done !== undefined) await report(outcomeOf(done, `Discarded ${pluralize(done.count, 'dead letter')}.`));
}

function outcomeOf({ count: closed, skipped }, text) {
  return [
    notice(closed > 0 ? 'good' : 'info', text),
    skipped.map(({ reason, count: total, positions }) => {
      const names = `${positions.map(nameOf).join(', ')}${total > positions.length ? ', …' : ''}`;
      return notice(
        'warn',
        `Skipped ${pluralize(total, 'dead letter')} (${names}): ${SKIP_REASONS[reason] ?? reason}.`,
      );
    }),
  ];
}
