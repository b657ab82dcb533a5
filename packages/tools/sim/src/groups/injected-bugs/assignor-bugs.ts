/** Injected bugs in the computation of target assignments. */
import type { Assignor, GroupCoordinatorOptions } from '@barnabas/broker/parts';
import type { GroupBug } from './injected-bug.js';

type Assignment = ReturnType<Assignor['assign']>;

/** Changes targets only where all members subscribe to the same topics: then any member may have any partition. */
function changeTargets(
  options: GroupCoordinatorOptions,
  change: (assignment: Assignment) => Assignment,
): GroupCoordinatorOptions {
  const assignors = options.settings.assignors.map(
    (assignor): Assignor => ({
      name: assignor.name,
      assign: (input) => {
        const assignment = assignor.assign(input);
        const [first] = input.members;
        const areAlike = input.members.every(
          ({ topicIds }) => [...topicIds].join() === [...(first?.topicIds ?? [])].join(),
        );
        return areAlike ? change(assignment) : assignment;
      },
    }),
  );
  return { ...options, settings: { ...options.settings, assignors } };
}

export const unbalancedTargets: GroupBug = {
  name: 'unbalanced-targets',
  description: 'one member is assigned one partition more than its share',
  caughtBy: ['balanced'],
  coordinator: (options) =>
    changeTargets(options, (assignment) => {
      const bySize = [...assignment].sort(([, item], [, other]) => item.size - other.size);
      const [min, max] = [bySize[0], bySize.at(-1)];
      const moved = min === undefined ? undefined : [...min[1]][0];
      if (min === undefined || max === undefined || moved === undefined || min === max) return assignment;
      return new Map([
        ...assignment,
        [min[0], new Set([...min[1]].filter((key) => key !== moved))],
        [max[0], new Set([...max[1], moved])],
      ]);
    }),
};

export const nonStickyTargets: GroupBug = {
  name: 'targets-that-move',
  description: 'each new target assignment rotates the partitions among the members',
  caughtBy: ['sticky'],
  coordinator: (options) =>
    changeTargets(options, (assignment) => {
      const entries = [...assignment];
      return new Map(
        entries.map(([id], index) => [id, entries[(index + 1) % entries.length]?.[1] ?? new Set<string>()]),
      );
    }),
};
