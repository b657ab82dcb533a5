/**
 * Calls the gateway as the signed-in user. Credentials are stored for this tab only, and are sent in a header, never
 * in a URL.
 */
const STORAGE_KEY = 'barnabas.credentials';
let credentials = sessionStorage.getItem(STORAGE_KEY) ?? undefined;

/** Thrown when the gateway requires authentication. */
export class SignInRequiredError extends Error {}

export function signIn(user, password) {
  const bytes = new TextEncoder().encode(`${user}:${password}`);
  credentials = `Basic ${btoa(String.fromCharCode(...bytes))}`;
  sessionStorage.setItem(STORAGE_KEY, credentials);
}

export function signOut() {
  credentials = undefined;
  sessionStorage.removeItem(STORAGE_KEY);
}

/** Sends a GET request, omitting empty parameters. Resolves with the JSON response, or rejects with the gateway's error. */
export async function open(name, parameters = {}, signal = undefined) {
  const entries = Object.entries(parameters).filter(([, value]) => value !== undefined && value !== '');
  const query = new URLSearchParams(entries).toString();
  return send(`api/${name}${query === '' ? '' : `?${query}`}`, { signal });
}

export async function fetchJson(name, parameters, signal) {
  return (await open(name, parameters, signal)).json();
}

/** Sends a mutation, and resolves with the gateway's response. */
export async function change(name, body) {
  const headers = { 'content-type': 'application/json' };
  return (await send(`api/${name}`, { method: 'POST', headers, body: JSON.stringify(body) })).json();
}

async function send(address, { headers, ...options }) {
  const consoleHeaders = {
    'x-barnabas-console': '1',
    ...(credentials !== undefined && { authorization: credentials }),
  };
  let response;
  try {
    response = await fetch(address, { ...options, headers: { ...consoleHeaders, ...headers } });
  } catch (error) {
    if (error.name === 'AbortError') throw error;
    throw new Error('Cannot reach the gateway. Check that it is running.');
  }
  if (response.ok) return response;
  const responseBody = await response.json().catch(() => ({}));
  const message = responseBody.message ?? `The gateway returned HTTP status ${response.status}`;
  if (response.status === 401) throw new SignInRequiredError(credentials === undefined ? '' : message);
  throw new Error(message);
}
