/** The LevelDB class that `level` provides in Node. The package's own type omits the features that browsers lack. */
import type { ClassicLevel } from 'classic-level';
import { Level as LevelOfAnyPlatform } from 'level';

export const Level = LevelOfAnyPlatform as unknown as typeof ClassicLevel;
export type Level = ClassicLevel<Uint8Array, Uint8Array>;
