/** Runs an exec probe with ExecSync. A probe that ends quickly costs that one call. */

import { abortableWait, sleep } from '../../../../../../src/lib/async.ts';
import { messageOf } from '../../../../../../src/lib/errors.ts';
import { readProcessStat } from '../../../../../../src/lib/linux/process-stat.ts';
import { Code, hasStatus } from '../../../plugins/grpc-error.ts';
import { PROBE_SCORE_DELAY_MS } from '../../exec-limits.ts';
import { signalTargetOf } from '../../exec-signal.ts';
import { call } from '../cri.ts';
import { type ExecComponents, type ExecTarget, execTarget } from './exec-target.ts';
import { CANNOT_RUN, startFailureIn } from './exit-status.ts';

export type ProbeResult =
  | { readonly exitCode: number; readonly output: Buffer }
  | 'too-much-output';

/** A probe that runs is checked at this interval for a command that has exited. */
const CHECK_MS = 500;
/** The longest wait for containerd's answer about a container, and for other cancellations. */
const WAIT_MS = 30_000;
/**
 * The exec of a session that is starting may be taken for a probe's, so a cancellation waits for it
 * too. It does so only for this many polls, since short sessions may follow each other without end.
 */
const SESSION_POLLS_MAX = 6;
/** The exit code after SIGKILL. */
const KILLED = 137;

const taskCalls = () => import('./task-calls.ts');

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
      // The command was not found in time. containerd still kills the command itself.
      .catch(() => {})
      .then(() => this.#cancel.abort());
  }

  async #kill(): Promise<void> {
    const { execs } = this.#components;
    const bundle = (await this.#inspect())?.bundle;
    if (bundle === undefined) return;
    const release = await execs.cancellations.take(this.#id, AbortSignal.timeout(WAIT_MS));
    await this.#cancelWithChildren(bundle).finally(release);
  }

  /**
   * At the cancellation containerd kills the command, but not its children. So the exec that then
   * ends by SIGKILL was this probe's, and its process group is killed too.
   */
  async #cancelWithChildren(bundle: string): Promise<void> {
    const { cri, execs } = this.#components;
    const { deleteExec, waitForExec } = await taskCalls();
    let polls = 0;
    const check = () => this.#targetsOnceStarted(bundle, polls++ < SESSION_POLLS_MAX);
    const targets = (await execs.poll(check)) ?? [];
    // The pid file appears before the shim has finished the start. The shim refuses to delete a
    // running exec, but only once the start is finished, so the refusal is awaited.
    await Promise.all([...targets].map(([execId]) => deleteExec(cri, this.#id, execId)));
    if (this.#hasAnswer) return;
    const found = new AbortController();
    const deaths = [...targets].map(async ([execId, target]) => {
      const code = await waitForExec(cri, { containerId: this.#id, execId }, found.signal);
      if (code !== KILLED) return;
      if (target < 0) killGroup(target);
      found.abort();
    });
    const settled = Promise.allSettled(deaths);
    // A round trip, so that the waits reach containerd before it deletes the exec.
    await cri.runtime.version({}, { timeoutMs: WAIT_MS });
    if (this.#hasAnswer) found.abort();
    this.#cancel.abort();
    await settled;
  }

  /**
   * The signal targets of the running, unclaimed execs, by exec ID. Undefined while this probe's
   * may be missing: a call that is cancelled during the start can leave the command running.
   */
  async #targetsOnceStarted(
    bundle: string,
    countsSession: boolean,
  ): Promise<Map<string, number> | undefined> {
    const { execs } = this.#components;
    const calls = () =>
      execs.probesIn(this.#id).length + Number(countsSession && execs.isSessionStarting(this.#id));
    const callsBefore = calls();
    const targets = new Map<string, number>();
    for (const { execId, pid } of await execs.unclaimedIn(bundle)) {
      const target = await signalTargetOf(pid, this.#id);
      if (target !== undefined) targets.set(execId, target);
    }
    return this.#hasAnswer || targets.size >= Math.max(callsBefore, calls()) ? targets : undefined;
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
      const { deleteExec } = await taskCalls();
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
