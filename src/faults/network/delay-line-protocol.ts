/**
 * The interface between the delay line (delay-line.ts, a substitute for netem) and the code that
 * starts it: experiments and the lab.
 */

import { writeFileSync } from 'node:fs';
import { fileURLToPath } from 'node:url';
import type { Command } from '../types.ts';
import type { Impairment } from './effect.ts';

export type DelayLineOptions = {
  /** The TAP device that the process makes, and that vanishes with it. */
  readonly device: string;
  /** The impairment for each pair of endpoints. A frame that matches no entry is dropped. */
  readonly lines: readonly {
    /** The MAC addresses of both ends, in any order. Default: all other frames. */
    readonly between?: readonly [string, string];
    readonly impairment: Impairment;
  }[];
  /** An nftables script. Its tables with the flag `owner` vanish with the process. Default: none. */
  readonly ruleset?: string;
  /**
   * A JSON file in which the counters are saved. They continue from an earlier process's values.
   * Default: none.
   */
  readonly countersFile?: string;
};

/** The line that the process prints once it serves frames. */
export const DELAY_LINE_READY = 'ready';

const SCRIPT = fileURLToPath(new URL('./delay-line.ts', import.meta.url));

export function delayLineCommand(options: DelayLineOptions): Command {
  return [process.execPath, SCRIPT, JSON.stringify(options)];
}

/**
 * Disables IPv6 on a link, so that the kernel sends no frames of its own, which would be counted.
 * Call it while the link is still down.
 */
export function silenceLink(name: string): void {
  try {
    writeFileSync(`/proc/sys/net/ipv6/conf/${name}/disable_ipv6`, '1');
  } catch (error) {
    // The kernel has no IPv6.
    if ((error as NodeJS.ErrnoException).code !== 'ENOENT') throw error;
  }
}
