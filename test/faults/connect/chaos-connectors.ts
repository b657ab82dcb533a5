/**
 * Connectors that the workers of main.ts load. CountSource writes 1, 2, 3 … for each of its parts. FileSink appends its
 * records to a separate file per incarnation, and treats them as durable once they are fsynced.
 */
import { closeSync, fsyncSync, openSync, writeSync } from 'node:fs';
import path from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import type { Connector, SinkTask, SourceTask } from '@barnabas/connect';

/** Each part writes to its own partition. */
const countSource: Connector = {
  type: 'source',
  version: '1',
  config: [
    { name: 'topic', type: 'string', importance: 'high', documentation: 'Where to write.' },
    { name: 'parts', type: 'int', importance: 'high', documentation: 'Counters, shared by the tasks.' },
  ],
  taskConfigs: (config, max) => {
    const parts = Array.from({ length: Number(config['parts']) }, (_, part) => part);
    const groups = Array.from({ length: max }, (_, task) => parts.filter((part) => part % max === task));
    return Promise.resolve(groups.filter((own) => own.length > 0).map((own) => ({ ...config, own: own.join(',') })));
  },
  createTask: (): SourceTask => {
    let topic = '';
    let counters: { readonly part: number; at: number }[] = [];
    return {
      start: async (config, context) => {
        topic = config['topic'] ?? '';
        const parts = (config['own'] ?? '').split(',').map(Number);
        const last = await context.offsets(parts.map((part) => ({ part })));
        counters = parts.map((part, index) => ({ part, at: Number(last[index]?.['at'] ?? 0) }));
      },
      poll: async () => {
        await sleep(20);
        return counters.map((counter) => {
          counter.at += 1;
          const { part, at } = counter;
          return { sourcePartition: { part }, sourceOffset: { at }, topic, partition: part, value: at };
        });
      },
      stop: () => Promise.resolve(),
    };
  },
};

const fileSink: Connector = {
  type: 'sink',
  version: '1',
  config: [{ name: 'folder', type: 'string', importance: 'high', documentation: 'Where files go.' }],
  taskConfigs: (config, max) => Promise.resolve(Array.from({ length: max }, () => config)),
  createTask: (): SinkTask => {
    let file: number | undefined;
    return {
      start: (config) => {
        file = openSync(path.join(config['folder'] ?? '', `${process.pid}-${Math.random()}`), 'a');
        return Promise.resolve();
      },
      put: (records) => {
        const lines = records.map(({ partition, offset, value }) => `${partition} ${offset} ${String(value)}\n`);
        if (file !== undefined) writeSync(file, lines.join(''));
        return Promise.resolve();
      },
      flush: () => {
        if (file !== undefined) fsyncSync(file);
        return Promise.resolve();
      },
      stop: () => {
        if (file !== undefined) closeSync(file);
        file = undefined;
        return Promise.resolve();
      },
    };
  },
};

export const connectors = { CountSource: countSource, FileSink: fileSink };
