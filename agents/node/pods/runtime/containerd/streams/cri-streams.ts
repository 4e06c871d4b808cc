/** Exec, attach and exec probes on containerd. */

import type {
  ExecOptions,
  ExecSession,
} from '../../../../../../src/contracts/container-streams.ts';
import type { Clock } from '../../../../../../src/lib/clock.ts';
import type { ExecResult, ExecSyncOptions } from '../../../ports.ts';
import { OUTPUT_BYTES_MAX } from '../../exec-limits.ts';
import type { Cri } from '../cri.ts';
import type { CriContainers } from '../cri-containers.ts';
import { ContainerExecs } from './container-execs.ts';
import type { ExecComponents } from './exec-target.ts';
import { runProbe } from './probe.ts';

/** A probe with more output than this is streamed from then on, so that it is never held whole. */
const LOUD_BYTES = 1024 * 1024;
const LOUD_PROBES_MAX = 256;

/** Most nodes run probes alone, which need no SPDY. */
const sessions = () => import('./sessions.ts');

export class CriStreams {
  readonly #components: ExecComponents;
  /** The containers and commands of probes with much output, oldest first. */
  readonly #loudProbes = new Set<string>();

  constructor(components: { cri: Cri; clock: Clock; containers: CriContainers }) {
    this.#components = { ...components, execs: new ContainerExecs(components.clock) };
  }

  /**
   * ExecSync is the cheapest call, but loses the exit code above 16 MiB of output. So only a probe
   * uses it, which may be run a second time.
   */
  async execToEnd(
    run: ExecSyncOptions & { readonly id: string; readonly command: readonly string[] },
    signal: AbortSignal,
  ): Promise<ExecResult> {
    const { id, command, outputBytesMax = OUTPUT_BYTES_MAX } = run;
    const key = JSON.stringify([id, command]);
    if (run.isProbe && !this.#loudProbes.has(key)) {
      const result = await runProbe(this.#components, { id, command }, signal);
      if (result === 'too-much-output' || result.output.length > LOUD_BYTES) this.#noteLoud(key);
      if (result !== 'too-much-output') {
        const output = result.output.toString('utf8', 0, outputBytesMax);
        return { exitCode: result.exitCode, output };
      }
    }
    const { streamToEnd } = await sessions();
    return streamToEnd(this.#components, { id, command, outputBytesMax }, signal);
  }

  async exec(id: string, options: ExecOptions, signal: AbortSignal): Promise<ExecSession> {
    return (await sessions()).execSession(this.#components, { id, options }, signal);
  }

  async attach(
    id: string,
    options: Omit<ExecOptions, 'command'>,
    signal: AbortSignal,
  ): Promise<ExecSession> {
    return (await sessions()).attachSession(this.#components, { id, options }, signal);
  }

  #noteLoud(key: string): void {
    this.#loudProbes.add(key);
    const [oldest = key] = this.#loudProbes;
    if (this.#loudProbes.size > LOUD_PROBES_MAX) this.#loudProbes.delete(oldest);
  }
}
