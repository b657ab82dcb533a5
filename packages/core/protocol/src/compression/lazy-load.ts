/** Loads compression libraries on first use, because most applications never need them. */
import { BarnabasError } from '../errors.js';

export function onDemand<T>(name: string, load: () => T): () => T {
  let loaded: T | undefined;
  return () => {
    try {
      loaded ??= load();
      return loaded;
    } catch (error) {
      const reason = `This compression type requires the package ${name}, which cannot be loaded. Run "npm install ${name}".`;
      throw new BarnabasError('UNSUPPORTED_COMPRESSION_TYPE', reason, { cause: String(error) });
    }
  };
}
