import { ControllerDirectory } from './controller-directory.js';

const voter = (id: number, host = `c${id}`) => ({ id, host, port: 7800 });

test('the controller directory rotates through the configured controllers, and looks up voters by id', () => {
  const directory = ControllerDirectory.of({
    'controller.quorum.voters': [voter(1), voter(2)],
    'controller.quorum.bootstrap.servers': [
      { host: 'c2', port: 7800 },
      { host: 'c3', port: 7800 },
    ],
  });
  expect(directory.addresses).toEqual([voter(1), voter(2), { id: undefined, host: 'c3', port: 7800 }]);
  expect([0, 1, 2, 3].map((turn) => directory.at(turn).host)).toEqual(['c1', 'c2', 'c3', 'c1']);
  expect(directory.withId(2)).toEqual(voter(2));
  expect(directory.withId(3)).toBeUndefined();
  expect(directory.voters).toEqual([voter(1), voter(2)]);
});

test('the controller directory lists the voters that the quorum reports first, and keeps the configured addresses', () => {
  const directory = new ControllerDirectory([voter(1), voter(2)]);
  // 2 has moved, 1 is gone, 3 is new.
  directory.updateVoters([voter(3), voter(2, 'moved')]);
  expect(directory.voters).toEqual([voter(3), voter(2, 'moved')]);
  expect(directory.addresses).toEqual([voter(3), voter(2, 'moved'), voter(1), { ...voter(2), id: undefined }]);
  expect(directory.withId(2)).toEqual(voter(2, 'moved'));
  directory.updateVoters([voter(1)]);
  expect(directory.addresses.map(({ host }) => host)).toEqual(['c1', 'c2']);
});

test('the controller directory ignores an empty voter list, and voters without an address', () => {
  const directory = new ControllerDirectory([voter(1)]);
  directory.updateVoters([]);
  directory.updateVoters([{ id: 9, host: '', port: 0 }]);
  expect(directory.voters).toEqual([voter(1)]);
});

test('the controller directory throws if no controller is configured', () => {
  expect(() => new ControllerDirectory([])).toThrow(/at least one controller/);
});
