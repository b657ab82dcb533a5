/**
 * Decodes log files in a given encoding. Invalid bytes are never dropped silently: the caller is notified, and invalid
 * UTF-8 is decoded as windows-1252, which maps each byte to a distinct character.
 */
import { isUtf8 } from 'node:buffer';
import { TextDecoder } from 'node:util';

export interface Decoded {
  readonly text: string;
  readonly isDamaged: boolean;
}

/** Characters of UTF-8 with several bytes, each byte a letter here, and any other byte that ASCII has not. */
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

  /** Two bytes, or four, for each character. */
  get isWide(): boolean {
    return this.encoding.startsWith('utf-16');
  }

  /** Whole characters. A byte order mark at their start is left out. */
  decode(bytes: Buffer): Decoded {
    if (this.encoding === 'utf-8') {
      const isDamaged = !isUtf8(bytes);
      const text = isDamaged ? mixedText(bytes) : bytes.toString('utf8');
      return { text: text.startsWith('\uFEFF') ? text.slice(1) : text, isDamaged };
    }
    try {
      return { text: decoded(this.#strict, bytes), isDamaged: false };
    } catch {
      return { text: decoded(decoderFor(this.encoding, false), bytes), isDamaged: true };
    }
  }
}

/** UTF-8, and windows-1252 where it is not. */
function mixedText(bytes: Buffer): string {
  const western = decoderFor('windows-1252', false);
  return bytes.toString('latin1').replace(BYTES, (letters) => {
    const some = Buffer.from(letters, 'latin1');
    return some.length > 1 && isUtf8(some) ? some.toString('utf8') : decoded(western, some);
  });
}

const decoders = new Map<string, TextDecoder>();

/** Each is made once: logs may be many thousands. No text is left in one between two calls. */
function decoderFor(label: string, fatal: boolean): TextDecoder {
  const name = `${label} ${fatal}`;
  const known = decoders.get(name) ?? new TextDecoder(label, { fatal });
  decoders.set(name, known);
  return known;
}

/** As a stream: Node 20 decodes a whole text of windows-1252 as ISO 8859-1, without the euro sign. */
const decoded = (decoder: TextDecoder, bytes: Buffer): string =>
  decoder.decode(bytes, { stream: true }) + decoder.decode();
