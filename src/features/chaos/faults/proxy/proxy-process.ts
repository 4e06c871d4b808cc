/** The start of a proxy's process: its configuration, its slot, its privileges and its report. */

import { once } from 'node:events';
import { openSync, readFileSync, writeFileSync, writeSync } from 'node:fs';
import { createServer } from 'node:net';
import { setPriority } from 'node:os';
import { koffi } from '../../../../lib/linux/ffi.ts';
import type { ProxyReport } from './report.ts';
import { FIRST_UID, SLOTS } from './slots.ts';

export type ProxyProcess<Config, Counter extends string> = {
  readonly config: Config;
  count(counter: Counter): void;
  /** Reports to the process that started the proxy that it listens on these ports. */
  announce(ports: readonly number[]): void;
};

export type ProxyIdentity = {
  /** The kind of experiment. Each kind has its own slots. */
  readonly kind: string;
  /** The capabilities that the main thread keeps. Default: none. */
  readonly capabilities?: readonly (keyof typeof CAPABILITIES)[];
};

const CAPABILITIES = { CAP_NET_BIND_SERVICE: 10, CAP_NET_RAW: 13 } as const;
const CAPABILITY_VERSION = 0x20080522;
const PR_SET_KEEPCAPS = 8;
const RLIMIT = { fileSize: 1, data: 2, core: 4 };
const GROWTH_BYTES_MAX = 256 * 1024 * 1024;
const FILE_BYTES_MAX = 1024 * 1024;

const libc = koffi.load('libc.so.6');

/**
 * Reads the configuration file and opens the report file that the arguments name, takes one of the
 * pod's proxy slots, and gives up root. No module can be imported afterwards. If no slot is free,
 * prints why and exits.
 */
export async function becomeProxy<Config, Counter extends string>({
  kind,
  capabilities = [],
}: ProxyIdentity): Promise<ProxyProcess<Config, Counter>> {
  const [configPath = '', reportPath = ''] = process.argv.slice(2);
  const config = JSON.parse(readFileSync(configPath, 'utf8')) as Config;
  const reportFile = openSync(reportPath, 'w', 0o600);
  const slot = await takeSlot(kind);
  limitResources();
  becomeUser(FIRST_UID + slot, capabilities);
  const counters: Record<string, number> = {};
  let report: ProxyReport | undefined;
  // The report never gets shorter, so it can overwrite the previous one without truncation.
  const write = () => report && writeSync(reportFile, JSON.stringify(report), 0);
  return {
    config,
    count(counter) {
      counters[counter] = (counters[counter] ?? 0) + 1;
      write();
    },
    announce(ports) {
      report = { slot, ports, counters };
      write();
    },
  };
}

async function takeSlot(kind: string): Promise<number> {
  for (let slot = 0; slot < SLOTS; slot++) {
    const lock = createServer((socket) => socket.destroy()).listen(`\0skein-${kind}-${slot}`);
    try {
      await once(lock, 'listening');
      return slot;
    } catch (error) {
      if ((error as NodeJS.ErrnoException).code !== 'EADDRINUSE') throw error;
    }
  }
  writeSync(2, `${SLOTS} other ${kind} experiments act on this pod; end one of them\n`);
  return process.exit(1);
}

function limitResources(): void {
  // This process inherits the node's OOM protection and CPU priority. Drop both, so that it never
  // has precedence over pods.
  writeFileSync('/proc/self/oom_score_adj', '1000');
  setPriority(0);
  // RLIMIT_DATA also counts memory that V8 has reserved but not used. That amount depends on the
  // architecture, so the limit is set relative to the current size.
  const [, reservedKiB] = /VmData:\s*(\d+)/.exec(readFileSync('/proc/self/status', 'utf8')) ?? [];
  const setLimit = libc.func('int setrlimit(int resource, void *limits)');
  for (const [resource, bytes] of [
    [RLIMIT.data, Number(reservedKiB) * 1024 + GROWTH_BYTES_MAX],
    [RLIMIT.fileSize, FILE_BYTES_MAX],
    [RLIMIT.core, 0],
  ] as const) {
    setLimit(resource, BigUint64Array.of(BigInt(bytes), BigInt(bytes)));
  }
}

/**
 * Switches to the user `id`. Capabilities are per thread: the main thread keeps `kept`, and all
 * other threads lose every capability when root is given up.
 */
function becomeUser(id: number, kept: NonNullable<ProxyIdentity['capabilities']>): void {
  libc.func('int prctl(int option, unsigned long value)')(PR_SET_KEEPCAPS, 1);
  process.setgroups?.([]);
  process.setgid?.(id);
  process.setuid?.(id);
  const mask = kept.reduce((bits, name) => bits | (1 << CAPABILITIES[name]), 0);
  const header = Uint32Array.of(CAPABILITY_VERSION, 0);
  const effectiveAndPermitted = Uint32Array.of(mask, mask, 0, 0, 0, 0);
  if (libc.func('int capset(void *header, void *data)')(header, effectiveAndPermitted) !== 0) {
    throw new Error(`capset has failed with errno ${koffi.errno()}`);
  }
}
