/** ACLs and super users that name a certificate subject in Kafka's format. */
import { AclAuthorizer, ruleKey } from './authorizer.js';

const OURS = 'User:emailAddress=a@b,CN=ann';
const KAFKAS = 'User:1.2.840.113549.1.9.1=#1603614062,CN=ann';
const access = { operation: 'READ', resourceType: 'TOPIC', resourceName: 't' } as const;
const keyOf = (principal: string) => ruleKey({ ...access, patternType: 'LITERAL', principal, host: '*' });

function isAllowed(
  principal: string,
  rules: readonly (readonly [string, string])[],
  superUsers: string[] = [],
): boolean {
  const settings = { superUsers: new Set(superUsers), allowEveryoneIfNoAclFound: false };
  return new AclAuthorizer(rules).decide(principal, 'here', access, settings).allowed;
}

test('a principal in Kafka’s subject format matches the same certificate, and no other', () => {
  expect(isAllowed(OURS, [[keyOf(KAFKAS), 'ALLOW']])).toBe(true);
  expect(isAllowed('User:emailAddress=a@c,CN=ann', [[keyOf(KAFKAS), 'ALLOW']])).toBe(false);
  expect(
    isAllowed(OURS, [
      [keyOf('User:*'), 'ALLOW'],
      [keyOf(KAFKAS), 'DENY'],
    ]),
  ).toBe(false);
  expect(isAllowed(OURS, [], [KAFKAS])).toBe(true);
});
