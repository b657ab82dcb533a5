/**
 * Compares a journal with its ledger (journal-ledger.ts), and finds the stores whose latest puts may be lost. Pure.
 *
 * A store that the ledger lists is suspect after any hole in the journal, unless a later record shows otherwise. A
 * settled record shows that the store had the lost puts already. After later puts, the store's owner sees a gap in the
 * keys if anything is missing.
 */
import type { Hole, JournalContent, JournalEvent } from './journal-content.js';
import { filesIn, storesIn } from './journal-ledger.js';
import type { LedgerEntries } from './journal-ledger.js';

export interface JournalLosses {
  /** What is wrong, for each file that is missing or has lost synced bytes. */
  readonly damage: ReadonlyMap<string, string>;
  /** The stores whose latest puts may be lost. */
  readonly suspects: readonly string[];
  /** The stores that may lack earlier puts, but have their latest. */
  readonly interrupted: readonly string[];
  /** A damaged file is not in the ledger, so any store may have lost puts. */
  readonly isUnattributed: boolean;
}

export function findLosses({ files }: Pick<JournalContent, 'files'>, ledger: LedgerEntries): JournalLosses {
  const listed = filesIn(ledger);
  const damage = new Map<string, string>();
  const events: JournalEvent[] = [];
  for (const name of [...new Set([...files.map((file) => file.name), ...listed.keys()])].sort()) {
    const file = files.find((each) => each.name === name);
    const syncedBytes = listed.get(name) ?? 0;
    for (const event of file?.events ?? []) {
      if (event.kind === 'torn' && event.from >= syncedBytes) continue;
      if (event.kind === 'torn' || event.kind === 'damaged') damage.set(name, damage.get(name) ?? event.reason);
      events.push(event);
    }
    if (file !== undefined && file.bytes >= syncedBytes) continue;
    const reason =
      file === undefined ? `${name} is missing` : `${name} has only ${file.bytes} of its ${syncedBytes} bytes`;
    damage.set(name, reason);
    events.push({ kind: 'damaged', from: file?.bytes ?? 0, reason });
  }
  const stores = storesIn(ledger);
  const [suspects, interrupted] = [new Set<string>(), new Set<string>()];
  events.forEach((event, index) => {
    if (event.kind !== 'torn' && event.kind !== 'damaged') return;
    const after = events.slice(index + 1);
    const continued = new Set(after.flatMap((later) => (later.kind === 'puts' ? [later.store] : [])));
    for (const store of affectedBy(event, events.slice(0, index), after, stores))
      (continued.has(store) ? interrupted : suspects).add(store);
  });
  return {
    damage,
    suspects: [...suspects],
    interrupted: [...interrupted].filter((store) => !suspects.has(store)),
    isUnattributed: [...damage.keys()].some((name) => !listed.has(name)),
  };
}

function affectedBy(
  { lostPuts, isInSharedFile }: Hole,
  before: readonly JournalEvent[],
  after: readonly JournalEvent[],
  stores: readonly string[],
): Iterable<string> {
  if (isInSharedFile === true && lostPuts !== undefined) return [lostPuts.store];
  const previous = before.findLast((event) => event.kind === 'puts')?.sequence;
  const next = after.find((event) => event.kind === 'puts')?.sequence;
  if (previous !== undefined && next === previous + 1) return [];
  // The head of a damaged record is believed only if it fits its neighbours.
  const fits = lostPuts !== undefined && lostPuts.sequence === (previous ?? lostPuts.sequence - 1) + 1;
  const known = fits && stores.includes(lostPuts.store) ? lostPuts : undefined;
  const lostBelow = known === undefined ? (next ?? Infinity) : known.sequence + 1;
  const affected = new Set(known === undefined ? stores : [known.store]);
  for (const event of after) if (event.kind === 'settled' && event.below >= lostBelow) affected.delete(event.store);
  return affected;
}
