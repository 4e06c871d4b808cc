/**
 * A program that serves one file through FUSE (fuse(4)), and makes each fsync of that file take a
 * fixed time. Its arguments are the file that holds the data, the file to mount over, and the
 * milliseconds. It prints a line when the file is mounted, and ends when the mount is released.
 * Nothing is made durable, so the time of the machine's own disk does not add to the delay.
 */

import { execFileSync } from 'node:child_process';
import { fstatSync, openSync, readSync, writeSync } from 'node:fs';
import { constants } from 'node:os';

const OPCODE = { getattr: 3, open: 14, read: 15, write: 16, fsync: 20, init: 26 } as const;
/** FORGET, INTERRUPT and BATCH_FORGET. */
const WITHOUT_REPLY = [2, 36, 42];
const REQUEST_HEADER_BYTES = 40;
const REPLY_HEADER_BYTES = 16;
/** The size of `fuse_write_in`, which the data follows. */
const WRITE_HEADER_BYTES = 40;
const WRITE_BYTES_MAX = 128 * 1024;
const BIG_WRITES = 1 << 5;
const DIRECT_IO = 1;
const REGULAR_FILE = 0o100600;
const ATTRIBUTES_VALID_SECONDS = 3600n;

const [dataPath = '', mountPath = '', syncMs = ''] = process.argv.slice(2);
const data = openSync(dataPath, 'r+');
const device = openSync('/dev/fuse', 'r+');
const neverChanged = new Int32Array(new SharedArrayBuffer(4));
const options = 'fd=3,rootmode=100000,user_id=0,group_id=0';
execFileSync('mount', ['-i', '-t', 'fuse', '-o', options, 'slow', mountPath], {
  stdio: ['ignore', 'ignore', 'inherit', device],
});
writeSync(1, 'mounted\n');

const request = Buffer.alloc(2 * WRITE_BYTES_MAX);
while (readRequest()) {
  const opcode = request.readUInt32LE(4);
  if (WITHOUT_REPLY.includes(opcode)) continue;
  const body = answer(opcode, request.subarray(REQUEST_HEADER_BYTES));
  const reply = Buffer.alloc(REPLY_HEADER_BYTES + (body?.length ?? 0));
  reply.writeUInt32LE(reply.length, 0);
  reply.writeInt32LE(body === undefined ? -constants.errno.ENOSYS : 0, 4);
  // The id of the request.
  request.copy(reply, 8, 8, 16);
  body?.copy(reply, REPLY_HEADER_BYTES);
  writeSync(device, reply);
}

/** Waits for the next request. Returns false if the mount is gone. */
function readRequest(): boolean {
  try {
    return readSync(device, request) > 0;
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === 'ENODEV') return false;
    throw error;
  }
}

/** Returns the body of the reply, laid out as in linux/fuse.h; undefined for an unknown opcode. */
function answer(opcode: number, body: Buffer): Buffer | undefined {
  const offset = Number(body.readBigUInt64LE(8));
  const bytes = body.readUInt32LE(16);
  switch (opcode) {
    case OPCODE.init:
      // Version 7.31 of the protocol.
      return structOf(64, { 0: 7, 4: 31, 12: BIG_WRITES, 20: WRITE_BYTES_MAX });
    case OPCODE.getattr: {
      const attributes = structOf(104, { 76: REGULAR_FILE, 80: 1 });
      attributes.writeBigUInt64LE(ATTRIBUTES_VALID_SECONDS, 0);
      attributes.writeBigUInt64LE(fstatSync(data, { bigint: true }).size, 24);
      return attributes;
    }
    case OPCODE.open:
      return structOf(16, { 8: DIRECT_IO });
    case OPCODE.read: {
      const read = Buffer.alloc(bytes);
      return read.subarray(0, readSync(data, read, 0, bytes, offset));
    }
    case OPCODE.write:
      return structOf(8, { 0: writeSync(data, body, WRITE_HEADER_BYTES, bytes, offset) });
    case OPCODE.fsync:
      Atomics.wait(neverChanged, 0, 0, Number(syncMs));
      return Buffer.alloc(0);
    default:
      return undefined;
  }
}

/** Returns `bytes` zeros, with a 32-bit number at each offset of `fields`. */
function structOf(bytes: number, fields: Readonly<Record<number, number>>): Buffer {
  const struct = Buffer.alloc(bytes);
  for (const [offset, value] of Object.entries(fields)) struct.writeUInt32LE(value, Number(offset));
  return struct;
}
