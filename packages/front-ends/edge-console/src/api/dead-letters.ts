/** Console API for a queue's dead letters: listing them in pages, and redriving or discarding a selection. */
import { discardDeadLetters, redriveDeadLetters } from '@barnabas/client';
import type { DeadLetterResult } from '@barnabas/client';
import { errorFromProto } from '@barnabas/protocol';
import type { v1 } from '@barnabas/protocol';
import { z } from 'zod';
import { decodingOfRecords } from '../decoding.js';
import type { Decode } from '../decoding.js';
import { change } from '../pages.js';
import type { Change, Page } from '../pages.js';
import { PREVIEW, showBytes, withDecoded } from '../record-json.js';

const PAGE_LETTERS = 25;
/** A page of the API is short if the topic has other groups' letters. This bounds the calls that fill one. */
const MAX_CALLS = 10;
/** Larger values are decoded only in the detail view. */
const MAX_VALUE_BYTES = 64 * 1024;
const TIMEOUT_MS = 15_000;
const MAX_SKIPPED_POSITIONS = 10;

export const pages: Readonly<Record<string, Page>> = {
  'dead-letters': async ({ shares, client }, parameters) => {
    const groupId = parameters.text('group');
    const letters: v1.DeadLetter[] = [];
    let pageToken = parameters.optional('next') ?? '';
    for (let calls = 0; calls < MAX_CALLS && letters.length < PAGE_LETTERS; calls++) {
      const request = { groupId, pageToken, maxResults: PAGE_LETTERS - letters.length, maxValueBytes: MAX_VALUE_BYTES };
      const page = await shares.listDeadLetters(request, { timeoutMs: TIMEOUT_MS });
      if (page.error !== undefined) throw errorFromProto(page.error);
      letters.push(...page.deadLetters);
      pageToken = page.nextPageToken;
      if (pageToken === '') break;
    }
    const decode = await decodingOfRecords(client, letters);
    return { letters: letters.map((letter) => showLetter(letter, decode)), next: pageToken };
  },
};

function showLetter({ key, value, headers, valueBytes, timestampMs, ...rest }: v1.DeadLetter, decode: Decode) {
  const isWhole = (value?.length ?? 0) === valueBytes;
  // The cut may have split a character, which would make text look binary.
  const cell = showBytes(
    isWhole
      ? value
      : value?.subarray(
          0,
          value.findLastIndex((byte) => byte >> 6 !== 2),
        ),
    PREVIEW,
  );
  return {
    ...rest,
    timestamp: timestampMs,
    key: withDecoded(showBytes(key, PREVIEW), decode(key), PREVIEW),
    value: isWhole ? withDecoded(cell, decode(value, headers), PREVIEW) : { ...cell, size: valueBytes, cut: true },
  };
}

const group = z.string().min(1);
const position = z.strictObject({ partition: z.int32().min(0), offset: z.int().min(0) });
const selection = z.union([z.literal('all'), z.array(position).min(1)]);

export const changes: Readonly<Record<string, Change>> = {
  'redrive-letters': change(
    z.strictObject({ group, selection, includeRequests: z.boolean().default(false) }),
    async ({ client }, { includeRequests, ...input }) =>
      summaryOf(await redriveDeadLetters(client.admin(), input.group, input.selection, { includeRequests })),
  ),
  'discard-letters': change(z.strictObject({ group, selection }), async ({ client }, input) =>
    summaryOf(await discardDeadLetters(client.admin(), input.group, input.selection)),
  ),
};

/** Groups the skipped letters by reason, because there may be millions. */
function summaryOf({ count, skipped }: DeadLetterResult) {
  return {
    count,
    skipped: [...new Set(skipped.map(({ reason }) => reason))].map((reason) => {
      const positions = skipped.flatMap((letter) => (letter.reason === reason ? letter.position : []));
      return { reason, count: positions.length, positions: positions.slice(0, MAX_SKIPPED_POSITIONS) };
    }),
  };
}
