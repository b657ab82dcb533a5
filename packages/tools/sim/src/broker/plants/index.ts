/** All injected bugs of the broker scenario. */
import * as onDisk from './disk-plants.js';
import * as inJournal from './journal-plants.js';
import * as inLog from './log-plants.js';
import type { Plant } from './plant.js';

export const NO_PLANT: Plant = { name: 'none', says: 'nothing is planted', caughtBy: [] };

export const BROKER_PLANTS: readonly Plant[] = [
  ...Object.values(onDisk),
  ...Object.values(inJournal),
  ...Object.values(inLog),
];
