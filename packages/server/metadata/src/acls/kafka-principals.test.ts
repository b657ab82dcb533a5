/** ACLs and super users that name a certificate subject in Kafka's format. */
import { AclAuthorizer, ruleKey } from './authorizer.js';

const NATIVE_FORMAT = 'User:emailAddress=a@b,CN=ann';
const KAFKA_FORMAT = 'User:1.2.840.113549.1.9.1=#1603614062,CN=ann';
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
  expect(isAllowed(NATIVE_FORMAT, [[keyOf(KAFKA_FORMAT), 'ALLOW']])).toBe(true);
  expect(isAllowed('User:emailAddress=a@c,CN=ann', [[keyOf(KAFKA_FORMAT), 'ALLOW']])).toBe(false);
  expect(
    isAllowed(NATIVE_FORMAT, [
      [keyOf('User:*'), 'ALLOW'],
      [keyOf(KAFKA_FORMAT), 'DENY'],
    ]),
  ).toBe(false);
  expect(isAllowed(NATIVE_FORMAT, [], [KAFKA_FORMAT])).toBe(true);
});
