/**
 * Decodes every text that users write and Skein parses: files, and values of Secrets and
 * ConfigMaps. It accepts what editors save: UTF-8 or UTF-16, with or without a byte order mark, and
 * with LF, CRLF or CR line ends. Data that Skein only passes on, such as a volume's files, is not
 * decoded.
 */

import { readFile } from 'node:fs/promises';

type ConfigMapValues = {
  readonly data?: Readonly<Record<string, string>> | undefined;
  readonly binaryData?: Readonly<Record<string, string>> | undefined;
};

/**
 * The placeholder for bytes that cannot be decoded. Unlike U+FFFD, this lone surrogate occurs in no
 * valid text. On output it becomes U+FFFD.
 */
const UNDECODED = '\udfff';
/** Files that were joined with `cat` have a mark at the start of each part. */
const BYTE_ORDER_MARKS = /(?<![^\n])\ufeff+/g;

/**
 * The text, with LF as line end and without byte order marks. Never throws, since a comment in a
 * legacy encoding does no harm: check with `isDecoded` the parts that matter.
 */
export function decodeText(content: Uint8Array | string): string {
  const text = typeof content === 'string' ? content : decodeCharacters(content);
  return text.replace(/\r\n?/g, '\n').replace(BYTE_ORDER_MARKS, '');
}

/** As decodeText, but line ends stay: for a file that is written back. */
export function decodeCharacters(bytes: Uint8Array): string {
  const encoding = encodingOf(bytes);
  try {
    return new TextDecoder(encoding, { fatal: true }).decode(bytes);
  } catch {
    return new TextDecoder(encoding).decode(bytes).replaceAll('\ufffd', UNDECODED);
  }
}

/** False for a part of a decoded text that was binary, or in another encoding. */
export const isDecoded = (text: string): boolean => text.isWellFormed() && !text.includes('\0');

/** Throws an Error that names the first line that `isDecoded` rejects. */
export function refuseUndecoded(text: string, firstLine = 1): void {
  if (isDecoded(text)) return;
  const line = firstLine + text.split('\n').findIndex((one) => !isDecoded(one));
  throw new Error(`line ${line}: the encoding is unknown; save the file as UTF-8`);
}

/** Reads and decodes a file. Rejects as `readFile` does. */
export async function readTextFile(path: string): Promise<string> {
  return decodeText(await readFile(path));
}

/** Decodes a value of a Secret's `data`; a missing one is empty. */
export function decodeBase64Text(base64 = ''): string {
  return decodeText(Buffer.from(base64, 'base64'));
}

/** The decoded values of a ConfigMap. kubectl puts a file in UTF-16 into `binaryData`. */
export function configMapTexts({
  data = {},
  binaryData = {},
}: ConfigMapValues): Record<string, string> {
  return Object.fromEntries([
    ...Object.entries(data).map(([key, text]) => [key, decodeText(text)]),
    ...Object.entries(binaryData).map(([key, base64]) => [key, decodeBase64Text(base64)]),
  ]);
}

/**
 * Detects the encoding. Without a byte order mark, UTF-16 is recognized by the zero byte of an
 * ASCII first character (YAML 1.2, 5.2).
 */
function encodingOf([first, second]: Uint8Array): string {
  if (second === undefined) return 'utf-8';
  if ((first === 0xff && second === 0xfe) || (first !== 0 && second === 0)) return 'utf-16le';
  if ((first === 0xfe && second === 0xff) || (first === 0 && second !== 0)) return 'utf-16be';
  return 'utf-8';
}
