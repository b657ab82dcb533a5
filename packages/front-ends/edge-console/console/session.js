/** The signed-in user, the sign-in form, and the notices about an expired session or a missing proxy setting. */
import { field } from './dialog.js';
import { button, element, notice } from './elements.js';
import { change, fetchJson, rememberSession, SESSION_EXPIRED, signIn, signOut } from './gateway.js';

const MAX_TIMER_MS = 2 ** 31 - 1;
const userArea = document.getElementById('who');
const sessionNotice = document.getElementById('session-notice');
let expiryTimer;

/** Resolves with the user and its forbidden actions, and shows its name. `reload` shows the current page again. */
export async function loadUser(reload, signal) {
  const me = await fetchJson('me', {}, signal);
  const { principal, isSignedIn, expiresInMs } = me;
  if (isSignedIn) rememberSession();
  clearUser();
  // Another tab may have renewed the session by then, so ask the gateway. A rejection shows the notice.
  if (Number.isFinite(expiresInMs) && expiresInMs < MAX_TIMER_MS)
    expiryTimer = setTimeout(() => loadUser(reload).catch(() => {}), Math.max(1_000, expiresInMs));
  const leave = async () => {
    signOut();
    const failure = await change('sign-out', {}).then(
      () => undefined,
      (error) => notice('bad', `Sign-out is incomplete. ${error.message}`),
    );
    await reload();
    if (failure !== undefined) document.getElementById('page').prepend(failure);
  };
  const name = principal === 'User:ANONYMOUS' ? 'not signed in' : principal.replace(/^User:/, '');
  userArea.append(element('span', { title: principal }, name), isSignedIn ? button('Sign out', leave) : '');
  return me;
}

function clearUser() {
  clearTimeout(expiryTimer);
  userArea.replaceChildren();
  sessionNotice.replaceChildren();
}

/** The page stays as it is, so that the user can copy unsaved input. */
export function showExpiry(reload) {
  if (!userArea.hasChildNodes()) return;
  clearUser();
  sessionNotice.append(notice('bad', SESSION_EXPIRED, ' ', button('Sign in', reload, 'small')));
}

/** Browsers send their origin only with a POST, so this one finds a missing setting before the first change fails. */
export async function checkProxy() {
  try {
    await change('sign-in', {});
  } catch (error) {
    // The page's own requests report any other failure.
    if (error.status !== 403) return;
    const text = `The console cannot make changes at this address. ${error.message}`;
    document.getElementById('proxy-notice').replaceChildren(notice('bad', text));
  }
}

/** The provider returns the browser to the current page. */
function signInAtProvider() {
  signOut();
  location.assign(`oidc/login?${new URLSearchParams({ page: location.hash })}`);
}

export function signInForm(problem, { singleSignOn = false, password: hasPasswords }, reload) {
  clearUser();
  const passwordFields = [
    field('User', 'user', { required: true, autocomplete: 'username', autofocus: !singleSignOn }),
    field('Password', 'password', { type: 'password', required: true, autocomplete: 'current-password' }),
    element('button', { class: singleSignOn ? undefined : 'main' }, 'Sign in'),
  ];
  const form = element(
    'form',
    { class: 'sign-in' },
    element('h1', {}, 'Sign in'),
    problem !== '' && notice('bad', problem),
    singleSignOn && button('Continue with single sign-on', signInAtProvider, 'main'),
    ...(hasPasswords ? passwordFields : []),
  );
  form.addEventListener('submit', (event) => {
    event.preventDefault();
    const { user, password } = Object.fromEntries(new FormData(form));
    signIn(user, password);
    void reload();
  });
  return form;
}
