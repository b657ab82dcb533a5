/**
 * Calls the gateway as the signed-in user. Credentials are stored for this tab only, and are sent in a header, never
 * in a URL.
 */
const STORAGE_KEY = 'barnabas.credentials';
let credentials = sessionStorage.getItem(STORAGE_KEY) ?? undefined;

/** Errors that a proxy returns in place of the gateway, by HTTP status. */
const PROXY_ERRORS = {
  413: 'The request is too large for a proxy in front of the gateway. In nginx, set "client_max_body_size 4m;".',
  414: 'The URL is too long for a proxy in front of the gateway. In nginx, set "large_client_header_buffers 4 16k;".',
  502: 'The proxy received no valid response from the gateway. Check that the gateway is running.',
  503: 'The proxy has no available gateway. Check that one is running.',
  504: 'The proxy timed out waiting for the gateway. Retry, or raise "proxy_read_timeout" (nginx) or "timeout server" (HAProxy).',
};

/** Set while this tab has a session, so that its end is also recognized after a reload. */
const SESSION_KEY = 'barnabas.has-session';
export const SESSION_EXPIRED = 'Your session has expired or was signed out. Sign in again.';
export const rememberSession = () => sessionStorage.setItem(SESSION_KEY, '1');

/** Thrown when the gateway requires authentication. */
export class SignInRequiredError extends Error {}

export function signIn(user, password) {
  signOut();
  const bytes = new TextEncoder().encode(`${user}:${password}`);
  credentials = `Basic ${btoa(String.fromCharCode(...bytes))}`;
  sessionStorage.setItem(STORAGE_KEY, credentials);
}

export function signOut() {
  forgetPassword();
  sessionStorage.removeItem(SESSION_KEY);
}

function forgetPassword() {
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

/** Whether the user may take an action on a resource that the gateway returned (src/permissions.ts). */
export const may = (resource, action) => !resource.forbidden?.includes(action);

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
  const message =
    responseBody.message ?? PROXY_ERRORS[response.status] ?? `The gateway returned HTTP status ${response.status}`;
  if (response.status !== 401) throw Object.assign(new Error(message), { status: response.status });
  const { authorization } = consoleHeaders;
  // Otherwise every refresh would be another failed login.
  if (authorization === credentials) forgetPassword();
  if (sessionStorage.getItem(SESSION_KEY) === null)
    throw new SignInRequiredError(authorization === undefined ? '' : message);
  dispatchEvent(new Event('session-expired'));
  throw new SignInRequiredError(SESSION_EXPIRED);
}
