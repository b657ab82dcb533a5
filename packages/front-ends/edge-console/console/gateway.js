/**
 * Calls to the gateway, as the user who has signed in. Credentials are kept for this tab only, and go into a header:
 * never into an address.
 */
const STORED = 'barnabas.credentials';
let credentials = sessionStorage.getItem(STORED) ?? undefined;

/** The gateway wants to know who asks. */
export class SignInNeeded extends Error {}

export function signIn(user, password) {
  const bytes = new TextEncoder().encode(`${user}:${password}`);
  credentials = `Basic ${btoa(String.fromCharCode(...bytes))}`;
  sessionStorage.setItem(STORED, credentials);
}

export function signOut() {
  credentials = undefined;
  sessionStorage.removeItem(STORED);
}

/** The response to a question; rejects with what the gateway says is wrong. Parameters that are empty are left out. */
export async function open(name, parameters = {}, signal = undefined) {
  const given = Object.entries(parameters).filter(([, value]) => value !== undefined && value !== '');
  const query = new URLSearchParams(given).toString();
  return send(`api/${name}${query === '' ? '' : `?${query}`}`, { signal });
}

export async function ask(name, parameters, signal) {
  return (await open(name, parameters, signal)).json();
}

/** A change. Resolves with what the gateway tells of it. */
export async function change(name, body) {
  const headers = { 'content-type': 'application/json' };
  return (await send(`api/${name}`, { method: 'POST', headers, body: JSON.stringify(body) })).json();
}

async function send(address, { headers, ...options }) {
  const own = { 'x-barnabas-console': '1', ...(credentials !== undefined && { authorization: credentials }) };
  let response;
  try {
    response = await fetch(address, { ...options, headers: { ...own, ...headers } });
  } catch (error) {
    if (error.name === 'AbortError') throw error;
    throw new Error('Cannot reach the gateway. Check that it is running.');
  }
  if (response.ok) return response;
  const answer = await response.json().catch(() => ({}));
  const message = answer.message ?? `The gateway returned HTTP status ${response.status}`;
  if (response.status === 401) throw new SignInNeeded(credentials === undefined ? '' : message);
  throw new Error(message);
}
