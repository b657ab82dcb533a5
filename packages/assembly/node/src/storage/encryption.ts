/**
 * Encryption at rest for a node's databases and its segments in tiered storage. Loads the keys and, while the node
 * runs, follows their file and re-encrypts databases that are in plaintext or use an older key.
 *
 * Invariant: a disk's checkpoints are re-encrypted last. A node that lacks an older key which some database still needs
 * therefore fails at startup, with an error that names the key.
 */
import { ConcurrencyLimit, toError, watchSecret } from '@barnabas/common';
import type { Logger, StoredCopy, Timer, Timers } from '@barnabas/common';
import { ConfigError } from '@barnabas/common/config';
import { TextFileError, readTextFile } from '@barnabas/common/text';
import { EncryptedObjects, EncryptedStores, levelStoreFactory, MasterKeys } from '@barnabas/store';
import { roleCode } from '../process/role-code.js';
import type { ObjectStore, StoreFactory } from '@barnabas/store';

const KEYS_SETTING = 'encryption.keys.location';

/** Reads a file of `NAME=KEY` lines, newest first. Throws a ConfigError if the file is unusable. */
export function readMasterKeys(file: string | null): MasterKeys {
  if (file === null) return MasterKeys.none;
  try {
    return MasterKeys.parse(readTextFile(file));
  } catch (error) {
    const reason = error instanceof TextFileError ? error.problem : (error as Error).message;
    const text = `${KEYS_SETTING}: cannot use ${file}: ${reason}`;
    throw new ConfigError({ key: KEYS_SETTING, value: file, allowed: 'a file with NAME=KEY lines', text });
  }
}

/** The option for commands that read or write a node's files. */
export interface KeysFlag {
  /** A key file in the format of encryption.keys.location. */
  readonly encryptionKeys?: string;
}

/** A factory for databases on local disks, encrypted or not. */
export function storesWith(keysFile: string | null = null): StoreFactory {
  return new EncryptedStores(roleCode.log().offlineLogStores, readMasterKeys(keysFile));
}

export interface RenewalParts {
  /** metadata.log.dir of a controller. */
  readonly metadataLog: string | undefined;
  readonly copies: () => Promise<readonly StoredCopy[]>;
  readonly timers: Timers;
  readonly logger: Logger;
}

/** The pause between 1 MiB steps. It limits re-encryption to 20 MB/s, alongside the node's normal work. */
const PAUSE_MS = 50;
/** The interval for rechecking replicas that are being copied between disks. */
const COPIES_PAUSE_MS = 60_000;

export class NodeEncryption {
  readonly stores: EncryptedStores;
  /** The stores of each log directory. */
  readonly #logStores = new Map<string, EncryptedStores>();
  readonly #keys: MasterKeys;
  /** Functions that write one of the broker's own files again. */
  readonly #rewrites = new Map<string, () => Promise<void>>();
  #watch: Timer | undefined;
  #renewal: Promise<void> = Promise.resolve();
  #renewals = 0;
  #failure: Error | undefined;
  #isRenewed = false;
  #timer: Timer | undefined;
  #stop: (() => void) | undefined;
  #isStopped = false;

  constructor(private readonly file: string | null) {
    this.#keys = readMasterKeys(file);
    this.stores = new EncryptedStores(levelStoreFactory, this.#keys);
  }

  /** Wraps the store factory of a log directory. The latest call for a directory takes effect. */
  readonly encrypt = (stores: StoreFactory, directory: string): StoreFactory => {
    const encrypted = this.stores.over(stores);
    this.#logStores.set(directory, encrypted);
    return encrypted;
  };

  objects(objects: ObjectStore): ObjectStore {
    return new EncryptedObjects(objects, this.#keys);
  }

  /** Includes the encrypted files that pass through the result in every re-encryption. */
  renewing(files: Pick<ObjectStore, 'put' | 'read'>): Pick<ObjectStore, 'put' | 'read'> {
    const writer = new ConcurrencyLimit(1);
    const rewrite = async (name: string): Promise<void> => {
      const body = await files.read(name, 0, Number.MAX_SAFE_INTEGER);
      if (body !== undefined) await files.put(name, body);
    };
    const include = (name: string): void => void this.#rewrites.set(name, () => writer.run(() => rewrite(name)));
    return {
      read: async (name, from, to) => {
        const bytes = await files.read(name, from, to);
        include(name);
        return bytes;
      },
      put: (name, body) => {
        include(name);
        return writer.run(() => files.put(name, body));
      },
    };
  }

  /**
   * Whether all databases use the current key, or no key is configured. Throws the error that blocked re-encryption.
   */
  get isRenewed(): boolean {
    if (this.#failure !== undefined) throw this.#failure;
    return this.#isRenewed;
  }

  /** Starts re-encryption. Call it after the roles have opened their databases. */
  startRenewal(parts: RenewalParts): void {
    const { file } = this;
    this.#isRenewed = file === null;
    if (file === null) return;
    this.#beginRenewal(parts);
    this.#watch = watchSecret({
      ...parts,
      what: 'encryption keys',
      facts: { file },
      initial: this.#keys.digest,
      read: () => readMasterKeys(file).digest,
      apply: () => {
        const previous = this.#keys.current;
        this.#keys.replaceWith(readMasterKeys(file), this.#isRenewed);
        if (this.#keys.current !== previous) this.#beginRenewal(parts);
      },
    });
  }

  async stopRenewal(): Promise<void> {
    this.#isStopped = true;
    this.#watch?.cancel();
    this.#timer?.cancel();
    this.#stop?.();
    await this.#renewal;
  }

  #beginRenewal(parts: RenewalParts): void {
    const key = this.#keys.current;
    const run = ++this.#renewals;
    this.#isRenewed = false;
    const renewal = this.#renewal.then(async () => {
      this.#failure = undefined;
      await this.#renew(parts);
      await this.#reportCopies(parts);
      // Otherwise the key has changed meanwhile, and the next run follows.
      if (run !== this.#renewals) return;
      this.#isRenewed = true;
      parts.logger.info('Encrypted all databases with the current key', { key });
    });
    this.#renewal = renewal.catch((error: unknown) => {
      if (this.#isStopped) return;
      this.#failure = toError(error);
      parts.logger.error('Failed to encrypt all databases with the current key', {
        error,
        action:
          'check the disk of the database named in the error, and restart the node; keep the database and the older keys',
      });
    });
  }

  async #renew({ metadataLog, timers, logger }: RenewalParts): Promise<void> {
    const pause = (): Promise<void> => this.#pause(timers, PAUSE_MS);
    if (metadataLog !== undefined) await this.stores.renew(metadataLog, pause);
    // Spell the paths exactly as the logs do, because a store is identified by its location.
    const checkpoints = [...this.#logStores.keys()].map((directory) => `${directory}/${roleCode.log().CHECKPOINTS}`);
    // After a change of the key during a run, the checkpoints say nothing about the logs.
    if (this.#renewals > 1 || !checkpoints.every((location) => this.stores.isRenewed(location))) {
      const key = this.#keys.current;
      logger.info('Encrypting databases with the current key', { key });
      await this.#renewLogs(timers, pause);
      for (const rewrite of [...this.#rewrites.values()]) await rewrite();
      if (key !== this.#keys.current) return;
      // Checkpoint stores lock their directory, so only the broker opens them.
      for (const location of checkpoints) await this.stores.renew(location, pause, { isOpen: true });
    }
  }

  /** Damaged data cannot be rewritten safely, so it is named instead. */
  async #reportCopies({ copies, logger }: RenewalParts): Promise<void> {
    const left: string[] = [];
    for (const { path, kind } of await copies()) {
      if (kind === 'stray' || kind === 'set-aside') continue;
      const isDatabase = kind === 'damaged' || kind === 'checkpoints' || kind === 'metadata-log';
      if (!isDatabase || !(await this.stores.usesCurrentKey(path).catch(() => false))) left.push(path);
    }
    if (left.length === 0) return;
    logger.warn('Some copies were not encrypted again, and may be in plaintext or use an older key', {
      copies: left,
      action: 'remove them with "barnabas copies remove", unless they were made with the current key',
    });
  }

  /** Re-encrypts logs until none remain, including those that arrive from another disk meanwhile. */
  async #renewLogs(timers: Timers, pause: () => Promise<void>): Promise<void> {
    const renewed = new Set<string>();
    for (;;) {
      const remaining = (await this.#databases()).filter(({ location }) => !renewed.has(location));
      if (remaining.length === 0) return;
      for (const { location, stores } of remaining) if (await stores.renew(location, pause)) renewed.add(location);
      if (!remaining.some(({ location }) => renewed.has(location))) await this.#pause(timers, COPIES_PAUSE_MS);
    }
  }

  async #databases(): Promise<readonly { readonly location: string; readonly stores: EncryptedStores }[]> {
    const found = [...this.#logStores].map(async ([directory, stores]) =>
      (await stores.list(directory))
        .filter(roleCode.log().isDatabaseOfLog)
        .map((name) => ({ location: `${directory}/${name}`, stores })),
    );
    return (await Promise.all(found)).flat();
  }

  #pause(timers: Timers, delayMs: number): Promise<void> {
    return new Promise((resolve, reject) => {
      this.#stop = () => reject(new Error('The node is shutting down'));
      if (this.#isStopped) this.#stop();
      else this.#timer = timers.after(delayMs, resolve);
    });
  }
}
