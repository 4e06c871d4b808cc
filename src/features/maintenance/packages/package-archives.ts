/**
 * Reads the metadata of a Debian package and of an rpm. A replica receives the packages of all
 * nodes, but has the tools for only one format. Verify the signature first, since the sizes in the
 * file are trusted.
 */

import { open } from 'node:fs/promises';
import { promisify } from 'node:util';
import { gunzip, zstdDecompress } from 'node:zlib';
import { runCommand } from '../../../lib/linux/command.ts';

/** The first part of an rpm, of which rpm reads only the magic number and the version. */
export const LEAD_BYTES = 96;

const RPM_MAGIC = 0xedabeedb;
/** Before the index of an rpm's header: magic, reserved, the number of entries, the size of the data. */
const INTRO_BYTES = 16;
const ENTRY_BYTES = 16;
const TYPES = { int32: 4, int64: 5, string: 6, strings: 8 };
const AR_MAGIC = '!<arch>\n';
const AR_HEADER_BYTES = 60;
const DECOMPRESSORS: Readonly<Record<string, (bytes: Buffer) => Promise<Buffer>>> = {
  'control.tar': async (bytes) => bytes,
  'control.tar.gz': promisify(gunzip),
  'control.tar.zst': promisify(zstdDecompress),
};

export const isRpm = (lead: Buffer): boolean =>
  lead.length === LEAD_BYTES && lead.readUInt32BE() === RPM_MAGIC;

/** Returns fewer bytes at the end of the file. */
export async function readBytes(path: string, position: number, length: number): Promise<Buffer> {
  const file = await open(path);
  const buffer = Buffer.alloc(length);
  const { bytesRead } = await file.read({ buffer, position }).finally(() => file.close());
  return buffer.subarray(0, bytesRead);
}

/** Returns the values of the strings and numbers in an rpm's main header, by the numbers of their tags. */
export async function readRpmHeader(path: string): Promise<(tag: number) => string[]> {
  const sizesAt = async (position: number) => {
    const intro = await readBytes(path, position, INTRO_BYTES);
    const indexBytes = intro.readUInt32BE(8) * ENTRY_BYTES;
    return { indexBytes, bytes: indexBytes + intro.readUInt32BE(12) };
  };
  // The header of signatures comes first, padded to eight bytes.
  const start = LEAD_BYTES + INTRO_BYTES + Math.ceil((await sizesAt(LEAD_BYTES)).bytes / 8) * 8;
  const { indexBytes, bytes } = await sizesAt(start);
  const header = await readBytes(path, start + INTRO_BYTES, bytes);
  return (tag) => {
    for (let at = 0; at < indexBytes; at += ENTRY_BYTES) {
      if (header.readUInt32BE(at) !== tag) continue;
      const type = header.readUInt32BE(at + 4);
      const data = header.subarray(indexBytes + header.readUInt32BE(at + 8));
      if (type === TYPES.int32) return [String(data.readUInt32BE())];
      if (type === TYPES.int64) return [String(data.readBigUInt64BE())];
      if (type === TYPES.string || type === TYPES.strings)
        return data.toString().split('\0', header.readUInt32BE(at + 12));
    }
    return [];
  };
}

/** Returns a Debian package's control file. For xz, and for any other file, it asks dpkg-deb. */
export async function readDebControl(path: string): Promise<string> {
  const memberAt = async (position: number) => {
    const header = (await readBytes(path, position, AR_HEADER_BYTES)).toString('latin1');
    const name = header.slice(0, 16).replace(/[ /]+$/, '');
    return { name, start: position + AR_HEADER_BYTES, bytes: Number(header.slice(48, 58)) || 0 };
  };
  const first = await memberAt(AR_MAGIC.length);
  const { name, start, bytes } = await memberAt(first.start + first.bytes + (first.bytes % 2));
  const decompress = DECOMPRESSORS[name];
  if (decompress === undefined) return runCommand('dpkg-deb', ['--field', '--', path]);
  const archive = (await import('tar-stream')).extract();
  archive.end(await decompress(await readBytes(path, start, bytes)));
  for await (const entry of archive) {
    const chunks = (await Array.fromAsync(entry)) as Buffer[];
    if (entry.header.name.replace('./', '') === 'control') return Buffer.concat(chunks).toString();
  }
  return '';
}
