// Lets one set-up at a time change a clone, for example when `npm start` runs beside `npm test`.
import fs from 'node:fs';
import path from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';

/** The holder renews the lock, because after a reboot or a copy its process id may belong to another program. */
const RENEW_MS = 2_000;
const EXPIRY_MS = 60_000;

function isRunning(pid) {
  try {
    return pid !== process.pid && process.kill(pid, 0);
  } catch (error) {
    return error.code === 'EPERM';
  }
}

/** The process ids in the lock, and whether one of them still holds it. */
function inspect(lock) {
  const file = path.join(lock, 'pid');
  try {
    const hasFile = fs.existsSync(file);
    const pids = ((hasFile && fs.readFileSync(file, 'utf8').match(/[1-9]\d*/g)) || []).map(Number);
    const age = Math.abs(Date.now() - fs.statSync(hasFile ? file : lock).mtimeMs);
    // Without a process id, the holder has either just created the lock or was killed at that moment.
    return { pids, isHeld: pids.length === 0 ? age < RENEW_MS : age < EXPIRY_MS && pids.some(isRunning) };
  } catch (error) {
    if (error.code === 'ENOENT') return { pids: [], isHeld: true };
    throw error;
  }
}

/** Runs `work` under the lock. It receives a function that registers a child process, which may outlive the holder. */
export async function withLock(root, onWait, work) {
  const lock = path.join(root, '.setup-lock');
  const release = () => fs.rmSync(lock, { recursive: true, force: true });
  for (let hasWaited = false; ; ) {
    try {
      fs.mkdirSync(lock);
      break;
    } catch (error) {
      if (error.code !== 'EEXIST') throw error;
      const { pids, isHeld } = inspect(lock);
      if (!isHeld) release();
      else if (!hasWaited) onWait(pids);
      hasWaited ||= isHeld;
      await sleep(isHeld ? 200 : 0);
    }
  }
  const file = path.join(lock, 'pid');
  const renewal = setInterval(() => fs.utimes(file, new Date(), new Date(), () => {}), RENEW_MS);
  try {
    fs.writeFileSync(file, String(process.pid));
    await work((pid) => fs.writeFileSync(file, `${process.pid} ${pid ?? ''}`));
  } finally {
    clearInterval(renewal);
    release();
  }
}
