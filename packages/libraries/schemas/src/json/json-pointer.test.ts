import { resolvePointer } from './json-pointer';

test('resolves every pair of escaped names, through objects and arrays', () => {
  const pieces = ['', 'a', '/', '~', '0', '1', '%', '%2F', ' ', '#', 'é'];
  const names = pieces.flatMap((first) => pieces.map((second) => first + second));
  const escaped = (name: string) => encodeURIComponent(name.replaceAll('~', '~0').replaceAll('/', '~1'));
  const wrong = names
    .flatMap((outer) => names.map((inner) => ({ outer, inner })))
    .filter(({ outer, inner }) => {
      const root = { [outer]: [null, { [inner]: 'target' }] };
      return resolvePointer(root, `#/${escaped(outer)}/1/${escaped(inner)}`) !== 'target';
    });
  expect(wrong).toEqual([]);
});

test('resolves an empty fragment to the root, and ignores anchors, other documents and missing members', () => {
  const root = { a: [1] };
  expect(resolvePointer(root, '#')).toBe(root);
  for (const reference of ['#a', 'other.json#/a', '#/b/c', '#/a/1', '#/a/length', '#/%']) {
    expect(resolvePointer(root, reference)).toBeUndefined();
  }
});
