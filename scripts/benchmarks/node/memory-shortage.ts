/**
 * Creates a memory shortage inside one cgroup, so that the rest of the machine is not affected. Run
 * as a program, this file is the "hog": the process that allocates all the memory left in the
 * cgroup.
 */

import { fork } from 'node:child_process';
import { once } from 'node:events';
import { mkdirSync, readFileSync, rmdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';

const MIB = 2 ** 20;
const ROOT = '/sys/fs/cgroup';
/**
 * The cgroup's limit is this much above its members' initial use. The members can grow into this
 * room, and the hog takes the rest of it.
 */
const ROOM_MIB = 384;
/** With less than this left, the hog slows down, so that memory is short for most of the run. */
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
  /**
   * With cgroup v1, the group is below the caller's, so the caller's limit still applies. cgroup v2
   * does not allow that, so there the group is below the root.
   */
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
   * Limits the cgroup and keeps it full until `signal` aborts. The kernel first reclaims the
   * members' page cache and then kills the hog, after which a new hog starts. Returns the limit and
   * the number of OOM kills.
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
  // Use the OOM score of a BestEffort pod.
  writeFileSync('/proc/self/oom_score_adj', '1000');
  const limitMib = Number(read(group, LIMIT)) / MIB;
  const held: Buffer[] = [];
  // With swap, the hog may never be killed, so it stops at a fixed size.
  while (held.length < 2 * ROOM_MIB) {
    held.push(Buffer.alloc(MIB, 1));
    if (limitMib - unreclaimableMib(group) < SHORT_MIB) await sleep(SLOW_MS_PER_MIB);
  }
  process.exit();
}
