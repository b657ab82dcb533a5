/** The schema of an object in a user-supplied JSON file. */
import { isObject } from '@barnabas/common/values';
import { z } from 'zod';

/** `name` is the key in lower case, without separators. */
type IsInstruction = (name: string, object: Readonly<Record<string, unknown>>, value: unknown) => boolean;

const DRY_RUN = /^(dryrun|validateonly)$/;

/**
 * An object whose unknown keys are ignored, as in Kafka's tools. A key is rejected if it is an instruction without which
 * the command would do something else than its author meant: a request for a dry run, or one that `isInstruction` finds.
 */
export function knownKeys<Shape extends z.ZodRawShape>(
  shape: Shape,
  isInstruction: IsInstruction = () => false,
): z.ZodType<z.infer<z.ZodObject<Shape>>> {
  const withoutRemarks = (object: Readonly<Record<string, unknown>>): unknown => {
    const isKept = ([key, value]: readonly [string, unknown]): boolean => {
      if (Object.hasOwn(shape, key)) return true;
      const name = key.toLowerCase().replaceAll(/[\s._-]/g, '');
      const isSet = value !== false && value !== null && !(Array.isArray(value) && value.length === 0);
      return isSet && (DRY_RUN.test(name) || isInstruction(name, object, value));
    };
    return Object.fromEntries(Object.entries(object).filter(isKept));
  };
  return z.preprocess((value) => (isObject(value) ? withoutRemarks(value) : value), z.strictObject(shape));
}
