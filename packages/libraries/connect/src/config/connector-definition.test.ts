import { toNewConnector } from './connector-definition.js';

const config = { 'connector.class': 'FileSource', topic: 'a' };

test('accepts a new connector as a request body or as a bare configuration', () => {
  expect(toNewConnector({ name: 'a', config, initial_state: 'stopped' })).toEqual({
    name: 'a',
    config,
    state: 'STOPPED',
  });
  expect(toNewConnector({ name: 'a', ...config, none: null })).toEqual({
    name: 'a',
    config: { ...config, name: 'a' },
    state: 'STARTED',
  });
  expect(toNewConnector({ config }, 'file')).toMatchObject({ name: 'file' });
});

test.each([
  [{ name: 'a', config, initial_stat: 'STOPPED' }, 'Unrecognized field "initial_stat": did you mean initial_state?'],
  [{ name: 'a', config, tasks: [] }, 'Unrecognized field "tasks"'],
  [{ name: 'a', config, initial_state: 'FAILED' }, 'must be RUNNING, PAUSED or STOPPED'],
  [{ name: 'a', ...config, initial_state: 'STOPPED' }, 'initial_state is not a configuration key'],
  [{ name: 'a', config: { ...config, name: 'b' } }, "doesn't match"],
  [{ config }, 'name is missing'],
])('rejects the invalid connector request %j', (body, text) => {
  expect(() => toNewConnector(body)).toThrow(text);
});
