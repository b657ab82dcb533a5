import { BarnabasError } from '@barnabas/protocol';

/** Every authentication failure has the same message, so that it reveals nothing about users. */
export function notAuthenticated(): BarnabasError {
  return new BarnabasError(
    'SASL_AUTHENTICATION_FAILED',
    'the credentials are not valid: check user and password, or the token',
  );
}

export function noCredentials(): BarnabasError {
  return new BarnabasError(
    'SASL_AUTHENTICATION_FAILED',
    'this listener asks for credentials: send them in the header authorization, as Basic or Bearer',
  );
}
