/**
 * Decodes log files in a given encoding. Invalid bytes are never dropped silently: the caller is notified, and invalid
 * UTF-8 is decoded as windows-1252, which maps each byte to a distinct character.
 */
import { isUtf8 } from 'node:buffer';
import { TextDecoder } from 'node:util';

export interface Decoded {
  readonly text: string;
  readonly isMalformed: boolean;
}

/** Matches a multibyte UTF-8 sequence, with one character per byte, or any other non-ASCII byte. */
const BYTES =
  /[\xc2-\xdf][\x80-\xbf]|\xe0[\xa0-\xbf][\x80-\xbf]|\xed[\x80-\x9f][\x80-\xbf]|[\xe1-\xef][\x80-\xbf]{2}|\xf0[\x90-\xbf][\x80-\xbf]{2}|\xf4[\x80-\x8f][\x80-\xbf]{2}|[\xf1-\xf3][\x80-\xbf]{3}|[\x80-\xff]/g;

export class FileText {
  readonly encoding: string;
  readonly #strict: TextDecoder;

  /** A label of the Encoding Standard. */
  constructor(label: string) {
    this.#strict = decoderFor(label, true);
    this.encoding = this.#strict.encoding;
  }

  /** Whether each character takes two or four bytes. */
  get isWide(): boolean {
    return this.encoding.startsWith('utf-16');
  }

  /** Decodes whole characters, skipping a leading byte order mark. */
  decode(bytes: Buffer): Decoded {
    if (this.encoding === 'utf-8') {
      const isMalformed = !isUtf8(bytes);
      const text = isMalformed ? mixedText(bytes) : bytes.toString('utf8');
      return { text: text.startsWith('\uFEFF') ? text.slice(1) : text, isMalformed };
    }
    try {
      return { text: decodeAll(this.#strict, bytes), isMalformed: false };
    } catch {
      return { text: decodeAll(decoderFor(this.encoding, false), bytes), isMalformed: true };
    }
  }
}

/** Decodes as UTF-8, falling back to windows-1252 for invalid bytes. */
function mixedText(bytes: Buffer): string {
  const western = decoderFor('windows-1252', false);
  return bytes.toString('latin1').replace(BYTES, (characters) => {
    const some = Buffer.from(characters, 'latin1');
    return some.length > 1 && isUtf8(some) ? some.toString('utf8') : decodeAll(western, some);
  });
}

const decoders = new Map<string, TextDecoder>();

/** Decoders are cached, because there may be thousands of logs. They hold no state between calls. */
function decoderFor(label: string, fatal: boolean): TextDecoder {
  const name = `${label} ${fatal}`;
  const existing = decoders.get(name) ?? new TextDecoder(label, { fatal });
  decoders.set(name, existing);
  return existing;
}

/** Decodes in streaming mode, because Node 20 otherwise treats windows-1252 as ISO 8859-1 and loses the euro sign. */
const decodeAll = (decoder: TextDecoder, bytes: Buffer): string =>
  decoder.decode(bytes, { stream: true }) + decoder.decode();
