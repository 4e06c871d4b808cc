/**
 * The delay line, a process that substitutes for netem. It reads frames from its TAP device, and
 * writes them back delayed, duplicated, corrupted or not at all, as emulator.ts decides. Its
 * argument is the JSON of `DelayLineOptions`.
 */

import { execFileSync } from 'node:child_process';
import {
  existsSync,
  openSync,
  read,
  readFileSync,
  renameSync,
  writeFileSync,
  writeSync,
} from 'node:fs';
import { koffi } from '../../lib/linux/ffi.ts';
import { DELAY_LINE_READY, type DelayLineOptions, silenceLink } from './delay-line-protocol.ts';
import { createEmulator, type Emulator, type EmulatorCounters, zeroCounters } from './emulator.ts';

const TUNSETIFF = 0x400454ca;
const IFF_TAP = 0x0002;
const IFF_NO_PI = 0x1000;
const FRAME_BYTES_MAX = 65_536;
/**
 * The TAP device's queue length, for frames that arrive during a pause such as a garbage
 * collection.
 */
const UNREAD_FRAMES_MAX = 10_000;
const SAVE_COUNTERS_MS = 100;
const ALL_FRAMES = '';

// Die by SIGKILL on an error. An ordinary exit would wait for the pending read, and meanwhile
// frames would still be sent to this process.
process.on('uncaughtException', (error) => {
  writeSync(2, `${error.message}\n`);
  process.kill(process.pid, 'SIGKILL');
});

const { device, lines, ruleset, countersFile } = JSON.parse(
  process.argv[2] ?? '',
) as DelayLineOptions;
const counters: EmulatorCounters =
  countersFile !== undefined && existsSync(countersFile)
    ? JSON.parse(readFileSync(countersFile, 'utf8'))
    : zeroCounters();
/** Keyed by a frame's destination and source MAC addresses, in hexadecimal digits. */
const emulators = new Map<string, Emulator>(
  lines.flatMap(({ between, impairment }) => {
    const [a, b] = (between ?? []).map((mac) => mac.replaceAll(':', ''));
    const keys = between ? [`${a}${b}`, `${b}${a}`] : [ALL_FRAMES];
    return keys.map((key) => [key, createEmulator(impairment, Math.random, counters)] as const);
  }),
);
let held = 0;
let isSaved = true;

const tap = openTap();
readNext(Buffer.alloc(FRAME_BYTES_MAX));
if (ruleset !== undefined) applyOwned(ruleset);
writeSync(1, `${DELAY_LINE_READY}\n`);

function openTap(): number {
  const fd = openSync('/dev/net/tun', 'r+');
  const request = Buffer.alloc(40); // struct ifreq
  request.write(device, 0, 'latin1');
  request.writeUInt16LE(IFF_TAP | IFF_NO_PI, 16);
  const ioctl = koffi.load('libc.so.6').func('int ioctl(int fd, unsigned long request, void *arg)');
  if (ioctl(fd, TUNSETIFF, request) !== 0) {
    throw new Error(`the kernel refused to make the TAP device ${device}`);
  }
  silenceLink(device);
  execFileSync('ip', ['link', 'set', device, 'txqueuelen', `${UNREAD_FRAMES_MAX}`, 'up']);
  return fd;
}

/**
 * Applies an nftables script. The context is never freed, because its netlink socket owns the
 * tables: the kernel deletes them when the socket closes.
 */
function applyOwned(script: string): void {
  const library = koffi.load('libnftables.so.1');
  const context: unknown = library.func('void *nft_ctx_new(uint32_t flags)')(0);
  const run = library.func('int nft_run_cmd_from_buffer(void *ctx, const char *buf)');
  if (run(context, script) !== 0) throw new Error('nftables refused the rules of the delay line');
}

function readNext(buffer: Buffer): void {
  read(tap, buffer, 0, FRAME_BYTES_MAX, null, (error, length) => {
    if (error) throw error;
    const frame = Buffer.from(buffer.subarray(0, length));
    readNext(buffer);
    onFrame(frame);
  });
}

function onFrame(arrived: Buffer): void {
  const emulate = emulators.get(arrived.toString('hex', 0, 12)) ?? emulators.get(ALL_FRAMES);
  for (const { frame, delayMs } of emulate?.(arrived, held) ?? []) {
    held++;
    // Timers count whole milliseconds.
    if (delayMs < 0.5) release(frame);
    else setTimeout(release, Math.round(delayMs), frame);
  }
  if (countersFile !== undefined && isSaved) setTimeout(save, SAVE_COUNTERS_MS, countersFile);
  isSaved = false;
}

function release(frame: Buffer): void {
  held--;
  writeSync(tap, frame);
}

function save(file: string): void {
  isSaved = true;
  writeFileSync(`${file}.new`, JSON.stringify(counters));
  renameSync(`${file}.new`, file);
}
