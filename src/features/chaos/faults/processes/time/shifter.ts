/** Shifts the clocks of processes by patching their vDSO, and takes the patch out again. */

import { readFileSync } from 'node:fs';
import { crc32 } from 'node:zlib';
import { bootMs } from '../../../../../faults/lease-files.ts';
import { unlessGone } from '../containers.ts';
import { type Memory, withMemory } from '../memory.ts';
import type { Orders } from '../orders.ts';
import type { Count, ProcessFault } from '../serve.ts';
import {
  decodeClaim,
  encodeParameters,
  PARAMETERS_BYTES,
  type Patch,
  planPatch,
  type TimeFault,
} from './patch.ts';
import { whileStopped } from './stopped.ts';

const AT_SYSINFO_EHDR = 33n;
/** The size of the ELF header. Comparing it with ours shows whether memory is a 64-bit vDSO. */
const HEADER_BYTES = 64;

/**
 * The vDSO of one process, accessed by offset. It is `ours` if this lease has patched it, `taken`
 * if another lease has, and `abandoned` if that other lease's deadline has passed.
 */
type Vdso = Memory & {
  readonly address: number;
  readonly state: 'original' | 'ours' | 'taken' | 'abandoned';
};

export class Shifter implements ProcessFault<TimeFault> {
  /** A copy of this process's own vDSO, which is the same in every 64-bit program. */
  readonly #image = ownVdso();
  readonly #fault: TimeFault;
  readonly #owner: number;
  readonly #count: Count;
  #patch: Patch | undefined;
  #shifted = new Set<number>();
  #held = new Set<number>();

  constructor({ fault, owner }: Orders<TimeFault>, count: Count) {
    this.#fault = fault;
    this.#owner = crc32(owner);
    this.#count = count;
  }

  async hold(pid: number, { untilMs }: Orders<TimeFault>): Promise<void> {
    this.#held.add(pid);
    const deadlineSeconds = Math.ceil(untilMs / 1000);
    const state = this.#withVdso(pid, (vdso) => {
      if (vdso.state === 'ours') this.#claim(vdso, deadlineSeconds);
      return vdso.state;
    });
    if (state === undefined || state === 'ours') return;
    if (state === 'taken') throw new Error('another TimeChaos shifts its clock: end that first');
    const hasStopped = await whileStopped(pid, (pointers) =>
      this.#withVdso(pid, (vdso) => this.#install(vdso, pointers, deadlineSeconds)),
    );
    if (!hasStopped) throw new Error(`its process ${pid} is frozen or waits for a device`);
  }

  async releaseOthers(former: () => readonly number[]): Promise<void> {
    const others = [...this.#shifted.difference(this.#held)];
    this.#shifted = this.#held;
    this.#held = new Set();
    // Setting the deadline to 0 ends the shift. Removing the jumps below only restores the speed of
    // the original clock functions.
    const end = (pid: number) => this.#ifOurs(pid, (vdso) => this.#claim(vdso, 0));
    const ended = others.filter(end);
    // Children that were forked since the last scan have inherited the patch.
    ended.push(...former().filter((pid) => !others.includes(pid) && end(pid)));
    const restore = (vdso: Vdso): void => {
      for (const { offset, original } of this.#planned().jumps) vdso.write(offset, original);
    };
    await Promise.allSettled(
      ended.map((pid) => whileStopped(pid, () => this.#ifOurs(pid, restore))),
    );
  }

  #planned(): Patch {
    this.#patch ??= planPatch(this.#image);
    return this.#patch;
  }

  /**
   * Writes the patch. If a thread is executing the bytes that a jump would replace, does nothing;
   * the next scan tries again.
   */
  #install(vdso: Vdso, pointers: readonly number[], deadlineSeconds: number): void {
    const { code, jumps } = this.#planned();
    const offsets = pointers.map((pointer) => pointer - vdso.address);
    const isInUse = jumps.some(({ offset, bytes }) =>
      offsets.some((at) => at > offset && at < offset + bytes.length),
    );
    if (isInUse || vdso.state === 'taken') return;
    this.#claim(vdso, deadlineSeconds);
    for (const { offset, bytes } of [code, ...jumps]) vdso.write(offset, bytes);
    this.#count('processesShifted');
  }

  #claim(vdso: Vdso, deadlineSeconds: number): void {
    const parameters = encodeParameters(this.#fault, { owner: this.#owner, deadlineSeconds });
    vdso.write(this.#planned().parametersOffset, parameters);
  }

  /**
   * Calls `change` if this lease has patched the vDSO, and returns whether it did. Never throws: a
   * process that has unmapped its vDSO must not keep the others from being restored.
   */
  #ifOurs(pid: number, change: (vdso: Vdso) => void): boolean {
    try {
      const changed = this.#withVdso(pid, (vdso) => {
        if (vdso.state === 'ours') change(vdso);
        return vdso.state === 'ours';
      });
      return changed === true;
    } catch {
      return false;
    }
  }

  /**
   * Calls `use` with the process's vDSO. Undefined if the process has ended or has no vDSO like
   * ours.
   */
  #withVdso<T>(pid: number, use: (vdso: Vdso) => T): T | undefined {
    return unlessGone(() =>
      withMemory(pid, (memory) => {
        const address = vdsoAddressOf(pid);
        if (address === undefined) return undefined;
        const at: Memory = {
          read: (offset, length) => memory.read(address + offset, length),
          write: (offset, bytes) => memory.write(address + offset, bytes),
        };
        const isOurKind = at.read(0, HEADER_BYTES).equals(this.#image.subarray(0, HEADER_BYTES));
        return isOurKind ? use({ ...at, address, state: this.#stateOf(at) }) : undefined;
      }),
    );
  }

  #stateOf(vdso: Memory): Vdso['state'] {
    const { jumps, parametersOffset } = this.#planned();
    if (!jumps.every(({ offset, bytes }) => vdso.read(offset, bytes.length).equals(bytes)))
      return 'original';
    const { owner, deadlineSeconds } = decodeClaim(vdso.read(parametersOffset, PARAMETERS_BYTES));
    if (owner === this.#owner) return 'ours';
    return deadlineSeconds * 1000 > bootMs() ? 'taken' : 'abandoned';
  }
}

function vdsoAddressOf(pid: number): number | undefined {
  const vector = readFileSync(`/proc/${pid}/auxv`);
  for (let at = 0; at + 16 <= vector.length; at += 16) {
    if (vector.readBigUInt64LE(at) === AT_SYSINFO_EHDR)
      return Number(vector.readBigUInt64LE(at + 8));
  }
  return undefined;
}

function ownVdso(): Buffer {
  const range = /^(\w+)-(\w+) .*\[vdso\]$/m.exec(readFileSync('/proc/self/maps', 'latin1'));
  if (range === null) throw new Error('this kernel gives programs no vDSO');
  const [start, end] = [Number(`0x${range[1]}`), Number(`0x${range[2]}`)];
  return withMemory(process.pid, (memory) => memory.read(start, end - start));
}
