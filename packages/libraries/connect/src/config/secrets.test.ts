import fc from 'fast-check';
import { HIDDEN, redactor, withoutPasswords, withPasswordsOf } from './secrets.js';

/** `%s` is a placeholder for the secret. */
const FORMS: readonly (readonly [key: string, value: string])[] = [
  ['connection.url', 'jdbc:postgresql://db/shop?user=shop&password=%s&ssl=true'],
  ['connection.url', 'jdbc:mysql://db/shop?trustCertificateKeyStorePassword=%s'],
  ['connection.url', 'jdbc:sqlserver://db;user=shop;Password=%s;encrypt=true'],
  ['connection.url', 'jdbc:oracle:thin:shop/%s@db:1521/shop'],
  ['connection.url', 'host=db password=%s user=shop'],
  ['connection.url', 'http://shop:%s@one:9200,http://two:9200'],
  ['redis.uri', 'redis://:%s@cache'],
  ['http.url', 'https://%s@example.org/hook'],
  ['http.url', 'https://example.org/hook?api_key=%s&page=1'],
  ['http.url', 'https://example.org/hook?access_token=%s'],
  ['http.url', 'https://hooks.slack.com/services/%s'],
  ['http.headers.additional', 'Accept: text/plain, Authorization: %s'],
  ['http.headers.additional', 'X-Api-Key: %s, X-Team: shop'],
  ['consumer.override.sasl.password', '%s'],
  ['producer.override.sasl.jaas.config', '%s'],
];

test.each(FORMS)('masks the secret in the config key %s with a value of the form %s', (key, form) => {
  fc.assert(
    fc.property(fc.stringMatching(/^Z[A-Za-z0-9._~%+=!*-]{5,30}$/), (secret) => {
      const config = { [key]: form.replace('%s', () => secret) };
      const displayed = withoutPasswords([], config);
      expect(displayed[key]).toBe(form.replace('%s', HIDDEN));
      expect(withPasswordsOf(config, displayed)).toEqual(config);
      expect(redactor([], config, new Map())(`Cannot use ${secret}`)).toBe(`Cannot use ${HIDDEN}`);
    }),
  );
  const referring = { [key]: form.replace('%s', () => '${file:/run/db.properties:password}') };
  expect(withoutPasswords([], referring)).toEqual(referring);
});

test('masks a password that contains an unescaped @', () => {
  expect(withoutPasswords([], { url: 'amqp://shop:p@ss@mq/' })).toEqual({ url: `amqp://shop:${HIDDEN}@mq/` });
});

test('masking leaves config values without secrets unchanged', () => {
  const config = {
    query: "SELECT * FROM t WHERE token = 'a'",
    'http.url': 'https://example.org/a@b?page=2',
    headers: 'a,b',
  };
  expect(withoutPasswords([], config)).toEqual(config);
});

test('does not substitute the stored secret into a masked value that the user has edited', () => {
  const before = { url: 'https://one/?token=pencil' };
  expect(() => withPasswordsOf(before, { url: `https://two/?token=${HIDDEN}` })).toThrow('Replace it with the secret');
});
