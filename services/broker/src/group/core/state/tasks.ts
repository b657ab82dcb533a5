/**
 * Encodes a task and its role as a string for use in sets and maps, and converts to and from the task lists in messages
 * and records.
 */
import { assert } from '@barnabas/common';
import type { v1 } from '@barnabas/protocol';
import type { OwnedPartitions } from '../../../coordinator/core/partition-key.js';

/** The role in which a member holds a task. See v1.StreamsTasks. */
export type TaskRole = 'active' | 'standby' | 'warmup';
const TASK_ROLES: readonly TaskRole[] = ['active', 'standby', 'warmup'];

/** `<role>/<subtopology id>/<number>`. */
export type TaskKey = string;

export interface Task {
  readonly subtopologyId: string;
  readonly partition: number;
}

export interface TaskInRole extends Task {
  readonly role: TaskRole;
}

export const taskKey = (role: TaskRole, { subtopologyId, partition }: Task): TaskKey =>
  `${role}/${subtopologyId}/${partition}`;

/** Identifies a task regardless of role. */
export const taskId = ({ subtopologyId, partition }: Task): string => `${subtopologyId}/${partition}`;

export function parseTaskKey(key: TaskKey): TaskInRole {
  const [first, last] = [key.indexOf('/'), key.lastIndexOf('/')];
  assert(first > 0 && last > first, 'a task key has a role, a subtopology and a number', { key });
  const role = key.slice(0, first) as TaskRole;
  return { role, subtopologyId: key.slice(first + 1, last), partition: Number(key.slice(last + 1)) };
}

export const roleOfKey = (key: TaskKey): TaskRole => key.slice(0, key.indexOf('/')) as TaskRole;

/** Strips the role from a task key. */
export const idOfKey = (key: TaskKey): string => key.slice(key.indexOf('/') + 1);

/** Orders by subtopology, then by partition number. */
export function compareTasks(one: Task, other: Task): number {
  if (one.subtopologyId !== other.subtopologyId) return one.subtopologyId < other.subtopologyId ? -1 : 1;
  return one.partition - other.partition;
}

/** Caches the conversions, because the same record object is used first for planning and then for replay. */
const keysOf = new WeakMap<v1.StreamsTasks, OwnedPartitions>();

/** Returns task keys with the epochs at which the active tasks were assigned, or 0 if there is no epoch. */
export function fromTasks(tasks: v1.StreamsTasks | undefined): OwnedPartitions {
  const existing = tasks && keysOf.get(tasks);
  if (existing !== undefined) return existing;
  const keys = new Map<TaskKey, number>();
  if (tasks !== undefined) keysOf.set(tasks, keys);
  for (const role of TASK_ROLES) {
    for (const { subtopologyId, partitions, assignmentEpochs } of tasks?.[role] ?? []) {
      for (const [index, partition] of partitions.entries()) {
        keys.set(taskKey(role, { subtopologyId, partition }), assignmentEpochs[index] ?? 0);
      }
    }
  }
  return keys;
}

export function toTasks(keys: Iterable<TaskKey>, epochs?: OwnedPartitions): v1.StreamsTasks {
  const tasks: v1.StreamsTasks = { active: [], standby: [], warmup: [] };
  for (const { role, ...task } of Array.from(keys, parseTaskKey).sort(compareTasks)) {
    const { subtopologyId, partition } = task;
    const list = tasks[role];
    let last = list.at(-1);
    if (last?.subtopologyId !== subtopologyId) {
      last = { subtopologyId, partitions: [], assignmentEpochs: [] };
      list.push(last);
    }
    last.partitions.push(partition);
    if (epochs !== undefined) last.assignmentEpochs.push(epochs.get(taskKey(role, task)) ?? 0);
  }
  return tasks;
}
