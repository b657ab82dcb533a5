/**
 * zstd compiled to WebAssembly, for Node.js versions before 22.15, whose zlib lacks it.
 *
 * This module calls the C exports of @bokuweb/zstd-wasm directly instead of using its wrapper, for three reasons:
 * loading is synchronous and deferred until first use, output is confined to a buffer whose size we choose, and data is
 * copied only once in each direction.
 */
import { readFileSync } from 'node:fs';
import { createRequire } from 'node:module';
import { tooLargeWhenDecompressed, undecodable } from './limits.js';
import type { ZstdFrame } from './zstd-frame.js';

/** Node.js provides this global, but the Node.js 20 typings leave it to the DOM library. */
declare const WebAssembly: {
  readonly Module: new (bytes: Uint8Array) => object;
  readonly Instance: new (module: object, imports: object) => object;
};

/** The part of the emscripten module that is used here. Sizes and addresses are unsigned 32-bit numbers. */
interface ZstdModule {
  instantiateWasm?: (imports: object, receive: (instance: object) => unknown) => unknown;
  init(bytes: Uint8Array): void;
  /** Replaced when the memory grows, so never hold a reference across a call. */
  HEAPU8: Uint8Array;
  _malloc(size: number): number;
  _free(address: number): void;
  _ZSTD_isError(result: number): number;
  _ZSTD_compressBound(size: number): number;
  _ZSTD_compress(target: number, capacity: number, source: number, size: number, level: number): number;
  _ZSTD_decompress(target: number, capacity: number, source: number, size: number): number;
}

/** ZSTD_error_dstSize_tooSmall. */
const TARGET_TOO_SMALL = 70;

let loaded: ZstdModule | undefined;

function zstd(): ZstdModule {
  if (loaded !== undefined) return loaded;
  // The package exports only its wrapper. The module is in the same directory.
  const requireFromPackage = createRequire(require.resolve('@bokuweb/zstd-wasm'));
  const { Module: module } = requireFromPackage('./zstd.js') as { Module: ZstdModule };
  const bytes = readFileSync(requireFromPackage.resolve('./zstd.wasm'));
  module.instantiateWasm = (imports, receive) =>
    receive(new WebAssembly.Instance(new WebAssembly.Module(bytes), imports));
  module.init(bytes);
  loaded = module;
  return module;
}

export function zstdCompressByWasm(data: Uint8Array, level: number): Buffer {
  const capacity = zstd()._ZSTD_compressBound(data.length);
  const { result, content } = run(data, capacity, (module, target, source) =>
    module._ZSTD_compress(target, capacity, source, data.length, level),
  );
  if (content === undefined) throw new Error(`zstd failed to compress with code ${result}`);
  return content;
}

export function zstdDecompressByWasm(data: Uint8Array, frame: ZstdFrame, maxBytes: number): Buffer {
  const capacity = frame.contentBound;
  const { result, content } = run(data, capacity, (module, target, source) =>
    module._ZSTD_decompress(target, capacity, source, data.length),
  );
  if (content !== undefined) return content;
  // The buffer size is the frame's maximum content size or the limit, so this error means the limit was exceeded.
  if (-result >>> 0 === TARGET_TOO_SMALL) throw tooLargeWhenDecompressed('zstd', maxBytes);
  throw undecodable('zstd', `code ${-result >>> 0}`);
}

/** Copies `data` in, calls `work` and copies its output out. The memory is freed even on failure. */
function run(
  data: Uint8Array,
  capacity: number,
  work: (module: ZstdModule, target: number, source: number) => number,
): { result: number; content: Buffer | undefined } {
  const module = zstd();
  const source = allocate(module, data.length);
  try {
    const target = allocate(module, capacity);
    try {
      module.HEAPU8.set(data, source);
      const result = work(module, target, source);
      if (module._ZSTD_isError(result) !== 0) return { result, content: undefined };
      return { result, content: Buffer.from(module.HEAPU8.subarray(target, target + result)) };
    } finally {
      module._free(target);
    }
  } finally {
    module._free(source);
  }
}

function allocate(module: ZstdModule, size: number): number {
  const address = module._malloc(Math.max(size, 1)) >>> 0;
  if (address === 0) throw new Error(`zstd cannot allocate ${size} bytes`);
  return address;
}
