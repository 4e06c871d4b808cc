/**
 * Measures the hardware as a baseline for the other figures: the time of one fdatasync, the time of
 * one network round trip, and the cores.
 */

import { constants } from 'node:fs';
import { mkdtemp, open, rm } from 'node:fs/promises';
import { connect } from 'node:net';
import { availableParallelism, cpus, loadavg } from 'node:os';
import type { BenchHosts } from './hosts.ts';

export type Hardware = {
  readonly cores: string;
  /** The time to overwrite 4 KiB of an existing file and make the write durable. */
  readonly syncMs: { readonly p50: number; readonly p99: number };
  /** One byte there and back over TCP, between the machine and a host of the lab. */
  readonly roundTripMs: { readonly p50: number; readonly p99: number };
};

const SYNCS = 200;
const ROUND_TRIPS = 2_000;
const ECHO_PORT = 7100;
const ECHO = `require('net').createServer({ noDelay: true }, (s) => s.pipe(s)).listen(${ECHO_PORT}, '0.0.0.0')`;

/** Measures the disk and the network that the hosts use. */
export async function measureHardware(lab: BenchHosts): Promise<Hardware> {
  return {
    cores: describeCores(),
    syncMs: await measureSync(lab.hosts[0]?.dir ?? '/tmp', 'fdatasync'),
    roundTripMs: await measureRoundTrip(lab),
  };
}

/** `2 cores (AMD EPYC)`. */
export function describeCores(): string {
  const [model = 'unknown'] = cpus().map(({ model }) => model.trim());
  return `${availableParallelism()} cores (${model})`;
}

/** Describes the machine's cores and load average. Call it at the end of a run. */
export function describeMachine(): string {
  return `${describeCores()}, load average ${loadavg()[0]?.toFixed(0)} at the end`;
}

/** Times durable writes of 4 KiB in the directory `parent`. */
export async function measureSync(
  parent: string,
  way: 'fdatasync' | 'O_DSYNC',
): Promise<Hardware['syncMs']> {
  const directory = await mkdtemp(`${parent}/sync-`);
  try {
    const flags = constants.O_WRONLY | constants.O_CREAT;
    const handle = await open(
      `${directory}/file`,
      way === 'O_DSYNC' ? flags | constants.O_DSYNC : flags,
    );
    await handle.write(Buffer.alloc(4096 * SYNCS, 1), 0);
    await handle.sync();
    const block = Buffer.alloc(4096, 2);
    const times: number[] = [];
    for (let at = 0; at < SYNCS; at++) {
      const startMs = performance.now();
      await handle.write(block, 0, block.length, at * block.length);
      if (way === 'fdatasync') await handle.datasync();
      times.push(performance.now() - startMs);
    }
    await handle.close();
    return percentiles(times);
  } finally {
    await rm(directory, { recursive: true, force: true });
  }
}

async function measureRoundTrip(lab: BenchHosts): Promise<Hardware['roundTripMs']> {
  const [host] = lab.hosts;
  if (host === undefined) throw new Error('there are no hosts');
  const echo = await lab.start(host, 'echo', [process.execPath, '-e', ECHO]);
  try {
    const socket = await dial(host.address);
    const times: number[] = [];
    await new Promise<void>((resolve, reject) => {
      let startMs = performance.now();
      socket.on('error', reject);
      socket.on('data', () => {
        times.push(performance.now() - startMs);
        if (times.length >= ROUND_TRIPS) return resolve();
        startMs = performance.now();
        socket.write('x');
      });
      socket.write('x');
    });
    socket.destroy();
    return percentiles(times.slice(ROUND_TRIPS / 2));
  } finally {
    await echo.kill();
  }
}

/** Connects to the echo server, with retries, because the server needs a moment to start. */
async function dial(host: string): Promise<ReturnType<typeof connect>> {
  for (let attempt = 0; ; attempt++) {
    const socket = connect({ host, port: ECHO_PORT, noDelay: true });
    const connected = await new Promise<boolean>((resolve) => {
      socket.once('connect', () => resolve(true));
      socket.once('error', () => resolve(false));
    });
    if (connected) return socket;
    if (attempt > 250) throw new Error('the echo on a host does not listen');
    await new Promise((resolve) => setTimeout(resolve, 20));
  }
}

function percentiles(times: number[]): { p50: number; p99: number } {
  times.sort((left, right) => left - right);
  const at = (share: number) => times[Math.floor((times.length - 1) * share)] ?? 0;
  return { p50: at(0.5), p99: at(0.99) };
}
