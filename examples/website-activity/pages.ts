// The shop's pages. A script in each page reports activity with sendBeacon, which works even while the page closes.

const PRODUCTS = ['bolt', 'nut', 'washer'];

const SCRIPT = `
  const visitor = (localStorage.visitor ??= crypto.randomUUID());
  const page = location.pathname;
  const send = (type, what) => navigator.sendBeacon('/events', JSON.stringify({ type, visitor, page, what }));
  send('view');
  const words = new URLSearchParams(location.search).get('q');
  if (words) send('search', words);
  addEventListener('click', ({ target }) => {
    const what = target.closest('[data-click]')?.dataset.click;
    if (what) send('click', what);
  });`;

const escape = (text: string): string => text.replace(/[&<>"]/g, (letter) => `&#${letter.charCodeAt(0)};`);

const layout = (title: string, body: string, script: string): string => `<!doctype html>
<html lang="en"><meta charset="utf-8"><title>${title}</title>
<style>body { font: 16px system-ui; max-width: 40rem; margin: 2rem auto } td { padding: 0 2rem 0 0 } td + td { text-align: right }</style>
<nav><a href="/">Shop</a> · <a href="/live">Live counts</a></nav><h1>${title}</h1>${body}<script>${script}</script></html>`;

/** Returns the page at a path, or undefined if there is none. */
export function pageAt(path: string, words: string): string | undefined {
  const links = (names: readonly string[]): string =>
    `<ul>${names.map((name) => `<li><a href="/products/${name}">${name}</a></li>`).join('')}</ul>`;
  if (path === '/')
    return layout(
      'Shop',
      `<form action="/search"><input name="q"><button>Search</button></form>${links(PRODUCTS)}`,
      SCRIPT,
    );
  if (path === '/search') {
    return layout(`Results for ${escape(words)}`, links(PRODUCTS.filter((name) => name.includes(words))), SCRIPT);
  }
  const product = PRODUCTS.find((name) => path === `/products/${name}`);
  if (product !== undefined) return layout(product, `<button data-click="buy ${product}">Buy</button>`, SCRIPT);
  return path === '/live' ? layout('Live counts', '<table></table>', LIVE) : undefined;
}

const LIVE = `
  const table = document.querySelector('table');
  async function show() {
    const counts = await (await fetch('/counts')).json();
    table.replaceChildren(...counts.map(({ what, count }) => {
      const row = document.createElement('tr');
      row.insertCell().textContent = what;
      row.insertCell().textContent = count;
      return row;
    }));
    setTimeout(show, 1000);
  }
  show();`;
