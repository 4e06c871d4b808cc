/**
 * A shortage of memory that is confined to a cgroup: the rest of the machine keeps its memory. Run
 * as a program, this file is the process that takes all that the cgroup has left.
 */

import { fork } from 'node:child_process';
import { once } from 'node:events';
import { mkdirSync, readFileSync, rmdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';

const MIB = 2 ** 20;
const ROOT = '/sys/fs/cgroup';
/** Above the members' use at the start: room for them to grow, which the hog takes meanwhile. */
const ROOM_MIB = 384;
/** Below this the hog slows down, so that most of the time is spent short of memory. */
const SHORT_MIB = 32;
const SLOW_MS_PER_MIB = 250;

const membership = readFileSync('/proc/self/cgroup', 'utf8');
const ownV1 = /^\d+:memory:(.*)$/m.exec(membership)?.[1];
const isV1 = ownV1 !== undefined;
const OWN = isV1
  ? join(ROOT, 'memory', ownV1)
  : join(ROOT, /^0::(.*)$/m.exec(membership)?.[1] ?? '');
const LIMIT = isV1 ? 'memory.limit_in_bytes' : 'memory.max';

const read = (group: string, file: string): string => readFileSync(join(group, file), 'utf8');
const move = (pid: number | string, group: string): void =>
  writeFileSync(join(group, 'cgroup.procs'), String(pid));

/** A new memory cgroup, which is removed on disposal. */
export class MemoryShortage implements Disposable {
  /** Below the caller's cgroup, whose limit goes on applying; cgroup v2 does not allow that. */
  readonly #group = join(isV1 ? OWN : ROOT, `skein-bench-pressure-${process.pid}`);

  constructor() {
    mkdirSync(this.#group);
  }

  /** Runs `start` in the cgroup: the processes that it starts stay there with all their pages. */
  async enclose<T>(start: () => Promise<T>): Promise<T> {
    move(process.pid, this.#group);
    try {
      return await start();
    } finally {
      move(process.pid, OWN);
    }
  }

  /** True if the process is in the cgroup. */
  has(pid: number): boolean {
    return this.#members().includes(String(pid));
  }

  /**
   * Limits the cgroup and keeps it full until `signal`: the kernel takes the members' page cache,
   * then kills the hog, and another starts. Returns the limit and the number of OOM kills.
   */
  async exhaust(signal: AbortSignal): Promise<{ limitMib: number; kills: number }> {
    const limitMib = Math.ceil(unreclaimableMib(this.#group)) + ROOM_MIB;
    writeFileSync(join(this.#group, LIMIT), String(limitMib * MIB));
    while (!signal.aborted) {
      const hog = fork(import.meta.filename, [this.#group]);
      const kill = () => hog.kill('SIGKILL');
      signal.addEventListener('abort', kill);
      const [code] = await once(hog, 'exit');
      signal.removeEventListener('abort', kill);
      if (code) throw new Error(`the process that takes the memory failed with ${code}`);
    }
    const events = read(this.#group, isV1 ? 'memory.oom_control' : 'memory.events');
    return { limitMib, kills: Number(/^oom_kill (\d+)/m.exec(events)?.[1]) };
  }

  [Symbol.dispose](): void {
    for (const pid of this.#members()) move(pid, OWN);
    rmdirSync(this.#group);
  }

  #members(): string[] {
    return read(this.#group, 'cgroup.procs').split('\n').filter(Boolean);
  }
}

/** The cgroup's usage without its page cache. */
function unreclaimableMib(group: string): number {
  let bytes = Number(read(group, isV1 ? 'memory.usage_in_bytes' : 'memory.current'));
  for (const [, cached] of read(group, 'memory.stat').matchAll(/^(?:in)?active_file (\d+)/gm)) {
    bytes -= Number(cached);
  }
  return bytes / MIB;
}

if (import.meta.main) {
  const group = process.argv[2] ?? '';
  process.once('disconnect', () => process.exit());
  move(process.pid, group);
  // As a BestEffort pod.
  writeFileSync('/proc/self/oom_score_adj', '1000');
  const limitMib = Number(read(group, LIMIT)) / MIB;
  const held: Buffer[] = [];
  // With swap nothing kills it: it ends by itself.
  while (held.length < 2 * ROOM_MIB) {
    held.push(Buffer.alloc(MIB, 1));
    if (limitMib - unreclaimableMib(group) < SHORT_MIB) await sleep(SLOW_MS_PER_MIB);
  }
  process.exit();
}
