import { BarnabasError } from '@barnabas/protocol';

/** Every authentication failure has the same message, so that it reveals nothing about users. */
export function notAuthenticated(): BarnabasError {
  return new BarnabasError(
    'SASL_AUTHENTICATION_FAILED',
    'The credentials are not valid. Check the user name and password, or the token.',
  );
}

export function noCredentials(): BarnabasError {
  return new BarnabasError(
    'SASL_AUTHENTICATION_FAILED',
    'This listener requires authentication. Send Basic or Bearer credentials in the authorization header.',
  );
}
