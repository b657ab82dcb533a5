/** Routes to the page that the URL fragment names. A page cancels its work when `signal` is aborted. */
import { accessPage } from './access.js';
import { auditPage } from './audit.js';
import { connectorPage, connectPage } from './connect.js';
import { brokerPage, overviewPage } from './cluster.js';
import { button, element, heading, notice, svg } from './elements.js';
import { fetchJson, may, SignInRequiredError } from './gateway.js';
import { groupPage, groupsPage } from './groups.js';
import { messagesPage } from './messages.js';
import { mirrorsPage } from './mirrors.js';
import { queuePage, queuesPage } from './queues.js';
import { schemaPage, schemasPage } from './schemas.js';
import { checkProxy, loadUser, showExpiry, signInForm } from './session.js';
import { sqlPage } from './sql.js';
import { streamsPage } from './streams.js';
import { isLocalTime, setLocalTime } from './time-zone.js';
import { topicPage, topicsPage } from './topics.js';
import { transactionsPage } from './transactions.js';

const PAGES = {
  '': overviewPage,
  broker: brokerPage,
  topics: topicsPage,
  topic: topicPage,
  messages: messagesPage,
  groups: groupsPage,
  group: groupPage,
  queues: queuesPage,
  queue: queuePage,
  schemas: schemasPage,
  schema: schemaPage,
  transactions: transactionsPage,
  mirrors: mirrorsPage,
  connect: connectPage,
  connector: connectorPage,
  streams: streamsPage,
  sql: sqlPage,
  access: accessPage,
  audit: auditPage,
};
/** `[page, title, subpages, SVG path of its icon]`. */
const NAVIGATION = [
  ['', 'Cluster', ['broker'], 'M2 13.5h12M3.5 11V7M8 11V3M12.5 11V5.5'],
  ['topics', 'Topics', ['topic', 'messages'], 'M2.5 4h11M2.5 8h11M2.5 12h7'],
  [
    'groups',
    'Consumer groups',
    ['group'],
    'M2 13c0-5 7-5 7 0M3.5 5.5a2 2 0 1 0 4 0 2 2 0 1 0-4 0M10 4a2 2 0 1 1 1 3.6M11 9.5c2 0 3 1.5 3 3.5',
  ],
  ['queues', 'Queues', ['queue'], 'M2 9l2-6h8l2 6v4H2zM2 9h3.5l1 2h3l1-2H14'],
  ['sql', 'SQL', [], 'M2.5 4l4 4-4 4M8 12.5h5.5'],
  [
    'schemas',
    'Schemas',
    ['schema'],
    'M6 2.5c-3 0-1 5-3.5 5.5C5 8.5 3 13.5 6 13.5M10 2.5c3 0 1 5 3.5 5.5C11 8.5 13 13.5 10 13.5',
  ],
  ['transactions', 'Transactions', [], 'M2.5 5.5h10l-2.5-3M13.5 10.5h-10l2.5 3'],
  ['connect', 'Connect', ['connector'], 'M2 8h3M11 8h3M5 5v6h2.5V5zM8.5 5v6H11V5z'],
  ['streams', 'Streams', [], 'M2 5.5c3-3 4 3 6 1s4-3 6-1M2 10.5c3-3 4 3 6 1s4-3 6-1'],
  ['mirrors', 'Mirrors', [], 'M2.5 2.5h7.5v7.5H2.5zM6 12.5v1h7.5V6h-1'],
  ['access', 'Access', [], 'M3.5 7h9v6.5h-9zM5.5 7V5a2.5 2.5 0 0 1 5 0v2'],
  ['audit', 'Audit log', [], 'M3.5 2.5h9v11h-9zM6 5.5h4M6 8h4M6 10.5h2'],
];

let current = new AbortController();
/** The user, as of the last navigation. */
let me = {};

async function show() {
  current.abort();
  const shown = new AbortController();
  current = shown;
  const address = location.hash;
  const [path, query = ''] = address.replace(/^#\/?/, '').split('?');
  const container = document.getElementById('page');
  const fill = (...children) => {
    container.replaceChildren(...children);
    container.dataset.shows = address;
    container.removeAttribute('aria-busy');
  };
  container.setAttribute('aria-busy', 'true');
  try {
    const [name, ...rest] = path.split('/').map(decodeURIComponent);
    const page = Object.hasOwn(PAGES, name) ? PAGES[name] : undefined;
    const [, title = 'Console'] = NAVIGATION.find(([to, , more]) => to === name || more.includes(name)) ?? [];
    document.title = `${rest[0] ?? title} – Barnabas`;
    try {
      me = await loadUser(show, shown.signal);
    } finally {
      if (!shown.signal.aborted) mark(name);
    }
    if (page === undefined) throw new Error(`Page ${name} does not exist.`);
    const context = { me, signal: shown.signal, query: new URLSearchParams(query), reload: show };
    const children = await page(rest, context);
    if (!shown.signal.aborted) fill(...children.flat(Infinity).filter(Boolean));
  } catch (error) {
    if (shown.signal.aborted) return;
    if (!(error instanceof SignInRequiredError)) {
      fill(heading('Failed to load the page'), notice('bad', error.message), button('Try again', show));
      return;
    }
    const methods = await fetchJson('sign-in').catch(() => ({ password: true }));
    if (!shown.signal.aborted) fill(signInForm(error.message, methods, show));
  }
}

function mark(name) {
  const links = NAVIGATION.filter(([target]) => may(me, `view-${target}`)).map(([target, title, more, lines]) => {
    const isCurrent = target === name || more.includes(name);
    const icon = svg(
      'svg',
      { viewBox: '0 0 16 16', width: 16, height: 16, 'aria-hidden': 'true' },
      svg('path', { d: lines }),
    );
    return element('a', { href: `#/${target}`, 'aria-current': isCurrent ? 'page' : undefined }, icon, title);
  });
  const container = document.getElementById('nav');
  const { scrollLeft } = container;
  container.replaceChildren(...links);
  // On a phone, the navigation is a row that scrolls horizontally.
  container.scrollLeft = scrollLeft;
  const { offsetLeft = 0, offsetWidth = 0 } = container.querySelector('[aria-current]') ?? {};
  const isVisible = offsetLeft >= scrollLeft && offsetLeft + offsetWidth <= scrollLeft + container.clientWidth;
  if (!isVisible) container.scrollLeft = offsetLeft - (container.clientWidth - offsetWidth) / 2;
}

addEventListener('session-expired', () => showExpiry(show));
addEventListener('hashchange', async () => {
  for (const dialog of document.querySelectorAll('dialog')) dialog.close();
  await show();
  // Move the focus to the new page for screen readers, without a visible effect for mouse users.
  document.querySelector('#page h1')?.focus({ preventScroll: true });
  scrollTo(0, 0);
});
addEventListener('keydown', (event) => {
  const isTyping = event.target.matches?.('input, textarea, select');
  if (event.key !== '/' || event.ctrlKey || event.metaKey || event.altKey || isTyping) return;
  const search = document.querySelector('#page input[type="search"]');
  if (search === null || document.querySelector('dialog[open]') !== null) return;
  event.preventDefault();
  search.focus();
});
document.querySelector('.skip').addEventListener('click', (event) => {
  // Following the link would change the URL fragment, which selects a page.
  event.preventDefault();
  document.querySelector('#page :is(h1, a, button, input)')?.focus();
});
const localTime = document.getElementById('local-time');
localTime.checked = isLocalTime();
localTime.addEventListener('change', () => {
  setLocalTime(localTime.checked);
  void show();
});
void checkProxy();
void show();
