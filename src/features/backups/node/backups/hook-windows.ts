/**
 * Runs the backup hooks of pods, and ensures that every pre hook is followed by its post hook.
 *
 * A window is the time between a pod's two hooks. The leader keeps renewing it; if the window
 * expires, the node runs the post hook by itself.
 */

import { mkdir, readFile } from 'node:fs/promises';
import { join } from 'node:path';
import type { NodeAgentContext } from '../../../../../agents/node/common/node-agent.ts';
import type { Reconciler } from '../../../../client/reconciler.ts';
import type { ReconcileResult } from '../../../../client/types.ts';
import { withDeadline } from '../../../../lib/async.ts';
import { messageOf } from '../../../../lib/errors.ts';
import { KeyedMutex } from '../../../../lib/keyed-mutex.ts';
import { ifMissing } from '../../../../lib/missing-files.ts';
import {
  removePrivateFile,
  syncDirectory,
  writePrivateFile,
} from '../../../../lib/private-file.ts';
import {
  BACKUP_LEASE_MS,
  type BackupReport,
  type Hook,
  type HookTask,
} from '../../protocol/backup-orders.ts';
import { type BackupPorts, hooksDirectory } from './ports.ts';

/** A window has expired once `untilMs` (monotonic) has passed, and can then not be renewed. */
type Window = { readonly podUid?: string | undefined; untilMs: number; attempts: number };

/** `hasRun` is false if the command did not start, or if that is unknown. */
type HookEnd = { readonly report: BackupReport; readonly hasRun: boolean };

/** A post hook that cannot run is tried for ten minutes: Docker may be down, or the pod gone. */
const ATTEMPTS_MAX = 40;
const RETRY_MS = 15_000;
/** The time for post hooks when the agent stops. It is less than an agent is given to stop. */
const STOP_MS = 4000;
const STDERR_CHARACTERS_MAX = 300;
const DONE: BackupReport = { kind: 'done' };

export class HookWindows {
  readonly #context: NodeAgentContext;
  readonly #ports: BackupPorts;
  readonly #windows = new Map<string, Window>();
  readonly #mutex = new KeyedMutex();
  readonly #expiry: Reconciler;

  /** @param owed the file names in the hooks directory: post hooks that have yet to run. */
  constructor(context: NodeAgentContext, ports: BackupPorts, owed: readonly string[]) {
    this.#context = context;
    this.#ports = ports;
    this.#expiry = context.reconcile({
      name: 'backup-hooks',
      watches: [],
      timeoutMs: 'none',
      reconcile: (name) => this.#expire(name),
    });
    for (const file of owed)
      this.#add(file.replace(/\..*/, ''), { untilMs: -Infinity, attempts: 0 });
    context.defer(() => {
      const signal = AbortSignal.timeout(STOP_MS);
      return Promise.all([...this.#windows.keys()].map((name) => this.#runPost(name, signal)));
    });
  }

  /** Opens the window and runs the pre hook. The window stays open even if the hook fails. */
  async open(
    { window, pre, post }: HookTask & { readonly action: 'PreHook' },
    signal: AbortSignal,
  ): Promise<BackupReport> {
    const podUid = (pre ?? post)?.target.podUid;
    // First close the pod's earlier windows. If their post hooks ran later, they would undo this
    // pre hook.
    for (const [name, earlier] of [...this.#windows]) {
      if ((earlier.podUid ?? podUid) !== podUid) continue;
      earlier.untilMs = -Infinity;
      await this.#runPost(name, signal);
      const owed = await this.#read(name);
      if (owed && owed.target.podUid === podUid)
        throw new Error('an earlier post hook could not run');
    }
    return this.#alone(window, async () => {
      const untilMs = this.#context.clock.monotonicMs() + BACKUP_LEASE_MS;
      this.#add(window, { podUid, untilMs, attempts: 0 });
      if (post) {
        await mkdir(hooksDirectory(this.#ports), { recursive: true, mode: 0o700 });
        await syncDirectory(this.#ports.directory);
        await writePrivateFile(this.#pathOf(window), JSON.stringify(post));
      }
      return pre ? (await this.#run(pre, 'pre', signal)).report : DONE;
    });
  }

  /** Extends a window to `BACKUP_LEASE_MS` from now, unless it has already expired. */
  renew(name: string): void {
    const window = this.#windows.get(name);
    if (window && this.#leftMs(name) > 0)
      window.untilMs = this.#context.clock.monotonicMs() + BACKUP_LEASE_MS;
  }

  /** Runs the post hook, unless it has already run. Reports `lapsed` if the window had expired. */
  async close(name: string): Promise<BackupReport> {
    const { nodeName, signal } = this.#context;
    const wasOpen = this.#leftMs(name) > 0;
    const report = await this.#runPost(name, signal);
    const message = `it ran early, because node ${nodeName} restarted or had no leader`;
    return wasOpen ? report : { kind: 'lapsed', message };
  }

  #add(name: string, window: Window): void {
    this.#windows.set(name, window);
    this.#expiry.add(name);
  }

  async #expire(name: string): Promise<ReconcileResult> {
    const afterMs = this.#leftMs(name);
    if (afterMs > 0) return { kind: 'again', afterMs };
    await this.#runPost(name, this.#context.signal);
    return this.#windows.has(name) ? { kind: 'again', afterMs: RETRY_MS } : { kind: 'done' };
  }

  #runPost(name: string, signal: AbortSignal): Promise<BackupReport> {
    const window = this.#windows.get(name);
    return this.#alone(name, async () => {
      if (window === undefined || window !== this.#windows.get(name)) return DONE;
      const post = await this.#read(name);
      const end = post && (await this.#run(post, 'post', signal));
      if (!end || end.hasRun || ++window.attempts >= ATTEMPTS_MAX) {
        await removePrivateFile(this.#pathOf(name));
        this.#windows.delete(name);
      }
      return end?.report ?? DONE;
    });
  }

  /**
   * Runs a hook's command. If it fails, its stderr goes only into an event in the pod's namespace,
   * not into the report.
   */
  async #run(hook: Hook, phase: 'pre' | 'post', signal: AbortSignal): Promise<HookEnd> {
    const { clock, events } = this.#context;
    const { target, command, timeoutMs: deadlineMs } = hook;
    let said = '';
    let isRunning = false;
    const exec = async (limited: AbortSignal) => {
      const options = { command, stdin: false, stdout: true, stderr: true, tty: false };
      const session = await this.#ports.streams.exec(target, options, limited);
      isRunning = true;
      for await (const { channel, data } of session.output) {
        if (channel === 'stderr') said = (said + Buffer.from(data)).slice(-STDERR_CHARACTERS_MAX);
      }
      return session.exit;
    };
    const exit = await withDeadline(exec, { deadlineMs, clock, signal, what: 'the command' }).catch(
      (error: unknown) => ({ kind: 'failed', message: messageOf(error) }) as const,
    );
    if (exit.kind === 'exited' && exit.code === 0) return { report: DONE, hasRun: true };
    const why = exit.kind === 'exited' ? `the command ended with code ${exit.code}` : exit.message;
    const metadata = { namespace: target.namespace, name: target.pod, uid: target.podUid };
    events.event(
      { apiVersion: 'v1', kind: 'Pod', metadata },
      'Warning',
      'FailedBackupHook',
      `The ${phase} hook has failed: ${why}. ${said}`.trim(),
    );
    return {
      report: { kind: hook.mayFail ? 'done' : 'failed', message: `${why} (see the pod's events)` },
      // A command that timed out counts as run and is not retried: Docker cannot kill it, so
      // retries would pile up in the container.
      hasRun: exit.kind === 'exited' || (isRunning && !signal.aborted),
    };
  }

  async #alone<T>(name: string, work: () => Promise<T>): Promise<T> {
    const release = await this.#mutex.take(name);
    return work().finally(release);
  }

  async #read(name: string): Promise<Hook | undefined> {
    const text = await readFile(this.#pathOf(name), 'utf8').catch(ifMissing(''));
    return text === '' ? undefined : (JSON.parse(text) as Hook);
  }

  #leftMs(name: string): number {
    return (this.#windows.get(name)?.untilMs ?? -Infinity) - this.#context.clock.monotonicMs();
  }

  #pathOf(name: string): string {
    return join(hooksDirectory(this.#ports), name);
  }
}
