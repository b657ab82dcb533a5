import { VirtualTime } from '@barnabas/common';
import { TopicPattern } from '@barnabas/protocol';
import { NameFilters } from './name-filters.js';

test('a link compiles each pattern once, even one that is not valid', async () => {
  const compile = jest.spyOn(TopicPattern, 'compileInSteps');
  const filters = new NameFilters(new VirtualTime());
  for (let refresh = 0; refresh < 2; refresh++) {
    expect(['a', 'ab', 'b'].filter(await filters.get('a.*', '.*b'))).toEqual(['a']);
    expect(['a', 'ab', 'b'].filter(await filters.get('a.*', ''))).toEqual(['a', 'ab']);
    await expect(filters.get('(?=a)', '')).rejects.toThrow('not valid');
  }
  expect(compile.mock.calls).toEqual([['a.*'], ['.*b'], ['(?=a)']]);
  compile.mockRestore();
});
