/**
 * Disk and clock faults on a lab host. They affect only the host's Skein process, through the lab's
 * shim (src/lab/fault-shim.c).
 */

import {
  changeControlBlock,
  type HostFaults,
  NO_FAULTS,
  readControlBlock,
} from '../../../../faults/shim-control.ts';
import type { Action } from './action.ts';

export type ShimRequest = {
  readonly controlBlock: string;
  readonly faults: Partial<HostFaults>;
  /**
   * The name of the counter for the system calls that the fault affects. A clock fault has none.
   */
  readonly counter?: string;
};

export const shim: Action<ShimRequest, ShimRequest & { readonly before: Partial<HostFaults> }> = {
  async prepare(request) {
    const { disk, clockOffsetMs } = (await readControlBlock(request.controlBlock)) ?? NO_FAULTS;
    if (request.faults.disk) return { ...request, before: { disk } };
    const faults = { clockOffsetMs: clockOffsetMs + (request.faults.clockOffsetMs ?? 0) };
    return { ...request, faults, before: { clockOffsetMs } };
  },
  async strike({ controlBlock, faults, counter }) {
    const countCalls = async () => {
      const { met } = (await readControlBlock(controlBlock)) ?? {};
      return Object.values(met ?? {}).reduce((sum, count) => sum + count, 0);
    };
    const earlier = await countCalls();
    await changeControlBlock(controlBlock, faults);
    return async () => (counter === undefined ? {} : { [counter]: (await countCalls()) - earlier });
  },
  undo: ({ controlBlock, before }) => changeControlBlock(controlBlock, before),
};
