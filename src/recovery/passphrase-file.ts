/**
 * The passphrase of a backup, from the first line of a file. Releases up to 0.3.0 read that file as
 * UTF-8 whatever it was, and encrypted keys with the result; a restore tries these readings too.
 * Pure.
 */

import { decodeText, isDecoded } from '../lib/decode-text.ts';

export type Passphrase = {
  /** The decoded first line of the file; may be empty. */
  readonly text: string;
  /** False if the file is binary or in a legacy encoding: nobody can type `text`. */
  readonly isTypeable: boolean;
  /**
   * The passphrases that releases up to 0.3.0 would have read from this file, or from `text` saved
   * in the encodings that Windows uses (UTF-16, Latin-1).
   */
  readonly misreadings: readonly string[];
};

/**
 * Takes the file's content. A file of random bytes is a passphrase too, and is read as UTF-8, as in
 * all releases.
 */
export function readPassphrase(bytes: Buffer): Passphrase {
  const decoded = decodeText(bytes);
  const text = isDecoded(decoded) ? firstLine(decoded) : asUtf8(bytes);
  const inUtf16 = ['\r\n', '\n', ''].flatMap((lineEnd) => {
    const littleEndian = Buffer.from(`\ufeff${text}${lineEnd}`, 'utf16le');
    return [littleEndian, Buffer.from(littleEndian).swap16()];
  });
  const inLatin1 = /^[ -\xff]*$/.test(text) ? [Buffer.from(text, 'latin1')] : [];
  const misreadings = new Set([bytes, ...inUtf16, ...inLatin1].map(asUtf8));
  misreadings.delete(text);
  return {
    text,
    isTypeable: text === firstLine(decoded) && isDecoded(text),
    misreadings: [...misreadings],
  };
}

const firstLine = (text: string): string => (text.split('\n', 1)[0] ?? '').trim();
const asUtf8 = (bytes: Buffer): string => firstLine(bytes.toString('utf8'));
