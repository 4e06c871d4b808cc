/** Runs an exec probe with ExecSync. A probe that ends quickly costs that one call. */

import { abortableWait, sleep } from '../../../../../../src/lib/async.ts';
import { messageOf } from '../../../../../../src/lib/errors.ts';
import { readProcessStat } from '../../../../../../src/lib/linux/process-stat.ts';
import { Code, hasStatus } from '../../../plugins/grpc-error.ts';
import { PROBE_SCORE_DELAY_MS } from '../../exec-limits.ts';
import { signalTargetOf } from '../../exec-signal.ts';
import { call } from '../cri.ts';
import type { ExecRecord } from './exec-records.ts';
import { type ExecComponents, type ExecTarget, execTarget } from './exec-target.ts';
import { CANNOT_RUN, startFailureIn } from './exit-status.ts';

export type ProbeResult =
  | { readonly exitCode: number; readonly output: Buffer }
  | 'too-much-output';

/** A probe that runs is checked at this interval for a command that has exited. */
const CHECK_MS = 500;
/** The longest wait for containerd's answer about a container, and for other cancellations. */
const WAIT_MS = 30_000;

/** On abort it rejects at once, and kills the command with its children. */
export function runProbe(
  components: ExecComponents,
  { id, command }: { readonly id: string; readonly command: readonly string[] },
  signal: AbortSignal,
): Promise<ProbeResult> {
  return call('running a command', signal, async () => {
    const probe = new Probe(components, id, command);
    try {
      const { exitCode, stdout, stderr } = await abortableWait(probe.answer, signal);
      return { exitCode, output: Buffer.concat([stdout, stderr]) };
    } catch (error) {
      if (signal.aborted) probe.kill();
      if (hasStatus(error, Code.ResourceExhausted)) return 'too-much-output';
      const failure = startFailureIn(messageOf(error));
      if (failure === undefined) throw error;
      return { exitCode: CANNOT_RUN, output: Buffer.from(failure) };
    }
  });
}

class Probe {
  readonly answer: Promise<{ exitCode: number; stdout: Uint8Array; stderr: Uint8Array }>;
  readonly #components: ExecComponents;
  readonly #id: string;
  readonly #cancel = new AbortController();
  #target: Promise<ExecTarget | undefined> | undefined;
  #hasAnswer = false;
  #killing: Promise<void> | undefined;

  constructor(components: ExecComponents, id: string, command: readonly string[]) {
    const { cri, clock, execs } = components;
    this.#components = components;
    this.#id = id;
    const remove = execs.addProbe(id, this);
    const timers = [
      clock.after(CHECK_MS, () => void this.#watch()),
      clock.after(PROBE_SCORE_DELAY_MS, () => {
        void this.#inspect().then((target) => target?.correctOomScores());
      }),
    ];
    this.answer = cri.runtime
      .execSync({ containerId: id, cmd: [...command] }, { signal: this.#cancel.signal })
      .finally(() => {
        this.#hasAnswer = true;
        for (const timer of timers) timer.cancel();
        // The exec of a cancelled call outlasts the call.
        void Promise.resolve(this.#killing).then(remove);
      });
  }

  kill(): void {
    this.#killing ??= this.#kill()
      // Other cancellations have taken too long. containerd still kills the command itself.
      .catch(() => {})
      .then(() => this.#cancel.abort());
  }

  async #kill(): Promise<void> {
    const { execs } = this.#components;
    const bundle = (await this.#inspect())?.bundle;
    if (bundle === undefined) return;
    // A call that is cancelled while the command starts may leave the command running.
    await execs.poll(async () => {
      const { length } = await execs.unclaimedIn(bundle);
      return this.#hasAnswer || length >= execs.probesIn(this.#id).length || undefined;
    });
    const release = await execs.cancellations.take(this.#id, AbortSignal.timeout(WAIT_MS));
    await this.#cancelWithChildren(bundle).finally(release);
  }

  /**
   * At the cancellation containerd kills the command, but not its children. The exec that disappears
   * then was this probe's, unless another probe has just ended. Its process group is killed too.
   */
  async #cancelWithChildren(bundle: string): Promise<void> {
    const { execs } = this.#components;
    await this.#deleteExited(bundle);
    const others = execs.probesIn(this.#id).filter((probe) => probe !== this);
    const targets = new Map<ExecRecord, number>();
    for (const record of await execs.unclaimedIn(bundle)) {
      const target = await signalTargetOf(record.pid, this.#id);
      if (target !== undefined) targets.set(record, target);
    }
    if (this.#hasAnswer || targets.size === 0) return;
    this.#cancel.abort();
    let gone = 0;
    await execs.poll(async () => {
      // The answer of a probe follows the end of its exec, so `gone` is that of the last poll.
      if (gone > others.length - execs.countRunning(others)) return true;
      for (const [record, target] of targets) {
        if (execs.isClaimed(record)) targets.delete(record);
        if (!targets.has(record) || (await readProcessStat(record.pid))) continue;
        if (target < 0) killGroup(target);
        targets.delete(record);
        gone++;
      }
      return targets.size === 0 || undefined;
    });
  }

  async #watch(): Promise<void> {
    const bundle = (await this.#inspect())?.bundle;
    while (bundle !== undefined && !this.#hasAnswer) {
      await this.#deleteExited(bundle);
      await sleep(CHECK_MS, this.#components.clock);
    }
  }

  /** Ends the wait for output that a background child holds open. */
  async #deleteExited(bundle: string): Promise<void> {
    const { cri, execs } = this.#components;
    for (const { execId, pid } of await execs.unclaimedIn(bundle)) {
      if (await readProcessStat(pid)) continue;
      const { deleteExec } = await import('./delete-exec.ts');
      await deleteExec(cri, this.#id, execId);
    }
  }

  #inspect(): Promise<ExecTarget | undefined> {
    this.#target ??= execTarget(this.#components, this.#id, AbortSignal.timeout(WAIT_MS)).catch(
      () => undefined,
    );
    return this.#target;
  }
}

function killGroup(group: number): void {
  try {
    process.kill(group, 'SIGKILL');
  } catch {
    // The command had no children.
  }
}
