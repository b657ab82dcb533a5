import type { Identity } from '../admission.js';
import { CredentialsAuthenticator } from './credentials-authenticator.js';

test('simultaneous credential checks wait in order, and each is attempted once', async () => {
  const checked: string[] = [];
  const authenticate = async (value: string): Promise<Identity> => {
    checked.push(value);
    return { principal: value, isValid: () => true };
  };
  const authenticator = new CredentialsAuthenticator([{ scheme: 'basic', authenticate }]);
  const attempts = jest.spyOn(authenticator, 'authenticate');
  const users = Array.from({ length: 300 }, (_, index) => `user${index}`);
  const results = [...users, ...users].map(async (user) => authenticator.authenticate(`Basic ${user}`));
  expect(checked).toHaveLength(64);
  await Promise.all(results);
  expect(checked).toEqual(users);
  expect(attempts).toHaveBeenCalledTimes(results.length);
});
