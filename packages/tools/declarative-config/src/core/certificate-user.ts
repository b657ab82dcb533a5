/**
 * Users who authenticate with a certificate. The subject, such as `CN=shop`, is their name in the cluster and in ACLs.
 */
import { isObject } from '@barnabas/common';
import type { FieldProblem, Values } from './check-fields.js';

const COMMON_NAME = 'CN=';
/** Maximum length of a common name (RFC 5280, ub-common-name). */
const MAX_LENGTH = 64;

/** Whether a User's spec declares certificate authentication. */
export function isCertified({ authentication }: Values): boolean {
  return isObject(authentication) && (authentication['type'] === 'tls' || authentication['type'] === 'tls-external');
}

export const certifiedName = (commonName: string): string => `${COMMON_NAME}${commonName}`;

export const commonNameOf = (name: string): string =>
  name.startsWith(COMMON_NAME) ? name.slice(COMMON_NAME.length) : name;

/** `name` is the result of `certifiedName`. */
export function checkCertified(name: string, { password }: Values): readonly FieldProblem[] {
  const commonName = commonNameOf(name);
  const isValid = /^[\w.@-]+$/.test(commonName) && commonName.length <= MAX_LENGTH;
  const invalidName = `${commonName} is not a valid certificate name; use at most ${MAX_LENGTH} letters, digits and . _ @ -`;
  return [
    ...(isValid ? [] : [{ path: ['spec'], text: invalidName }]),
    ...(password === undefined
      ? []
      : [{ path: ['spec', 'password'], text: 'spec.password cannot be set for a user with a certificate' }]),
  ];
}
