// Preloaded into a process to impose Windows' rule for syncs: the descriptor must be open for writing. Linux only.
const fs = require('node:fs');
const promises = require('node:fs/promises');

function checkWritable(descriptor) {
  const [, flags] = /^flags:\s+(\d+)/m.exec(fs.readFileSync(`/proc/self/fdinfo/${descriptor}`, 'utf8'));
  if (Number.parseInt(flags, 8) & (fs.constants.O_WRONLY | fs.constants.O_RDWR)) return;
  throw Object.assign(new Error('EPERM: operation not permitted, fsync'), { code: 'EPERM' });
}

/** Throws synchronously, which `promisify` and `await` both turn into a rejection. */
function guard(owner, name, descriptorOf) {
  const original = owner[name].bind(owner);
  owner[name] = (...args) => {
    checkWritable(descriptorOf(...args));
    return original(...args);
  };
}

for (const name of ['fsync', 'fsyncSync', 'fdatasync', 'fdatasyncSync']) guard(fs, name, (descriptor) => descriptor);
const { open } = promises;
promises.open = async (...args) => {
  const handle = await open(...args);
  for (const name of ['sync', 'datasync']) guard(handle, name, () => handle.fd);
  return handle;
};

// Node.js and native modules need the real platform.
const { platform } = process;
const isOwnCode = (frame) =>
  /\/(packages\/[\w-]+|services)\/[\w-]+\/dist\//.test(frame) && !frame.includes('node_modules');
Object.defineProperty(process, 'platform', {
  get: () => (isOwnCode(new Error().stack.split('\n')[2] ?? '') ? 'win32' : platform),
});
