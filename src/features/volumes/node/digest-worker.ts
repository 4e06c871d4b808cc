/**
 * A program that reads a whole image, which the node's process must not do.
 *
 *     digest-worker digest <image> <bytes> <rate> <digests>               writes the digests
 *     digest-worker compare <image> <bytes> <rate> <commands> <digests>   lists the chunks that differ
 *     digest-worker used <image> <bytes> <rate> <commands>                lists the chunks ever written
 *
 * A list has one qemu-io command for each run of adjacent chunks. Their total size is printed.
 * <rate> limits the bytes read per second. All-zero chunks do not count toward that limit, since
 * most need no disk read.
 */

import { hash } from 'node:crypto';
import { constants, fdatasyncSync, openSync, readSync, writeFileSync, writeSync } from 'node:fs';
import { getPriority, constants as os, setPriority } from 'node:os';
import { koffi } from '../../../lib/linux/ffi.ts';
import { pageBytes } from '../../../lib/linux/page-size.ts';
import { CHUNK_BYTES, DIGEST_BYTES } from './digest-format.ts';

const READ_BYTES = 16 * CHUNK_BYTES;
const RUN_BYTES_MAX = 16 * CHUNK_BYTES;
const SEEK_DATA = 3;
const NEVER_NOTIFIED = new Int32Array(new SharedArrayBuffer(4));
const ZEROS = Buffer.alloc(CHUNK_BYTES);
const OF_ZEROS = Buffer.alloc(DIGEST_BYTES);

const [task, imagePath = '', size = '', rate = '', output = '', theirDigests = ''] =
  process.argv.slice(2);
const sizeBytes = Number(size);
const image = openImage();
const parent = process.ppid;
setPriority(Math.max(0, getPriority()));
if (task === 'digest') writeDigests(openSync(output, 'r+'));
else list(task === 'used' ? used() : differing(openSync(theirDigests, 'r')));

function writeDigests(digests: number): void {
  // Flush the image first. A chunk that is found equal is not sent, so it must already be durable.
  fdatasyncSync(image);
  for (const { index, digest } of chunks()) {
    if (digest !== OF_ZEROS) writeSync(digests, digest, 0, DIGEST_BYTES, index * DIGEST_BYTES);
  }
}

function* differing(digests: number): Generator<number> {
  const theirs = Buffer.alloc(DIGEST_BYTES);
  for (const { index, digest } of chunks()) {
    readAll(digests, theirs, index * DIGEST_BYTES);
    if (!digest.equals(theirs)) yield index;
  }
}

function* used(): Generator<number> {
  const seek = koffi.load('libc.so.6').func('int64_t lseek(int fd, int64_t offset, int whence)');
  for (let index = 0; index * CHUNK_BYTES < sizeBytes; index++) {
    const data: number = seek(image, index * CHUNK_BYTES, SEEK_DATA);
    if (data >= sizeBytes || (data < 0 && koffi.errno() === os.errno.ENXIO)) return;
    index = Math.max(index, Math.floor(data / CHUNK_BYTES));
    yield index;
  }
}

function list(indexes: Iterable<number>): void {
  const commands = openSync(output, 'w', 0o600);
  let [start, bytes, total] = [0, 0, 0];
  const endRun = (next: number): void => {
    if (bytes > 0) writeFileSync(commands, `write -q -z ${start} ${bytes}\n`);
    [start, bytes, total] = [next, 0, total + bytes];
  };
  for (const index of indexes) {
    const offset = index * CHUNK_BYTES;
    if (offset !== start + bytes || bytes === RUN_BYTES_MAX) endRun(offset);
    bytes += CHUNK_BYTES;
  }
  endRun(0);
  process.stdout.write(String(total));
}

function* chunks(): Generator<{ readonly index: number; readonly digest: Buffer }> {
  const page = pageBytes();
  const memory = Buffer.alloc(READ_BYTES + page);
  const aligned = memory.subarray(page - Number(koffi.address(memory) % BigInt(page)));
  for (let start = 0; start < sizeBytes; start += READ_BYTES) {
    const part = aligned.subarray(0, Math.min(READ_BYTES, sizeBytes - start));
    // Exit if the parent Skein process has ended, because nobody is waiting for the result.
    if (process.ppid !== parent) process.exit(1);
    let dueMs = performance.now();
    readAll(image, part, start);
    for (let at = 0; at < part.length; at += CHUNK_BYTES) {
      const chunk = part.subarray(at, at + CHUNK_BYTES);
      const digest = chunk.equals(ZEROS)
        ? OF_ZEROS
        : hash('sha256', chunk, 'buffer').subarray(0, DIGEST_BYTES);
      if (digest !== OF_ZEROS) dueMs += (1000 * CHUNK_BYTES) / Number(rate);
      yield { index: (start + at) / CHUNK_BYTES, digest };
    }
    Atomics.wait(NEVER_NOTIFIED, 0, 0, dueMs - performance.now());
  }
}

/**
 * Opens the image with O_DIRECT if possible. The storage daemon's writes bypass the page cache, so
 * a buffered read could return old data.
 */
function openImage(): number {
  try {
    return openSync(imagePath, constants.O_RDONLY | constants.O_DIRECT);
  } catch {
    return openSync(imagePath, 'r');
  }
}

function readAll(file: number, buffer: Buffer, position: number): void {
  if (readSync(file, buffer, 0, buffer.length, position) < buffer.length) {
    throw new Error(`a file ends before byte ${position + buffer.length}`);
  }
}
