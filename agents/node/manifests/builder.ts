/** Runs kustomize beside the deployer, so that a remote base that stalls delays no other file. */

import type { Reconciler } from '../../../src/client/reconciler.ts';
import type { ReconcileResult } from '../../../src/client/types.ts';
import { messageOf } from '../../../src/lib/errors.ts';
import { runCommand } from '../../../src/lib/linux/command.ts';
import { maybeFindProgram } from '../../../src/lib/linux/find-program.ts';
import type { NodeAgentContext } from '../common/node-agent.ts';

type Build = { readonly directory: string; readonly checksum: string; output?: Buffer | Error };

/** In the order of preference: the kustomize inside kubectl is often years older. */
const PROGRAMS = [
  { program: 'kustomize', verb: 'build' },
  { program: 'kubectl', verb: 'kustomize' },
];
/** How long a build waits, so that the remaining files can arrive when a folder is being copied. */
const SETTLE_MS = 2000;
const DEADLINE_MS = 100_000;
/**
 * A failed build is retried, since the program may get installed, or a remote base become
 * reachable.
 */
const BACKOFF = { initialMs: 5000, maxMs: 300_000 };
/**
 * Matches an error message from the point where kustomize quotes its input. That part is cut off,
 * since it may contain a Secret's data.
 */
const QUOTED_INPUT =
  /(literal sources?|invalid utf8 bytes|from \[|map\[|\{\\?"|with config(?!: `\s*path:)|SliceFromPatches|env source file(?=:)).*/s;
/**
 * The errors that kustomize 2, which is in Debian 12's kubectl, gives for newer fields and for a
 * base in `resources`.
 */
const TOO_OLD = /Error: json: |rawResources .* must be a file/;

/** Builds one kustomization at a time. The keys are the names of Manifests. */
export class Builder {
  readonly #builds = new Map<string, Build>();
  readonly #reconciler: Reconciler;
  readonly #onBuilt: (name: string) => void;

  constructor(agent: Pick<NodeAgentContext, 'reconcile'>, onBuilt: (name: string) => void) {
    this.#onBuilt = onBuilt;
    this.#reconciler = agent.reconcile({
      name: 'kustomize',
      concurrency: 1,
      timeoutMs: 'none',
      backoff: BACKOFF,
      watches: [],
      reconcile: (name, signal) => this.#build(name, signal),
    });
  }

  /**
   * Returns the build's result for the inputs with this checksum. If there is none yet, returns
   * undefined, and `onBuilt` is called when the build has finished.
   */
  outputOf(name: string, directory: string, checksum: string): Buffer | Error | undefined {
    const known = this.#builds.get(name);
    if (known?.checksum === checksum && known.directory === directory) return known.output;
    this.#builds.set(name, { directory, checksum });
    this.#reconciler.addAfter(name, SETTLE_MS);
    return undefined;
  }

  forget(name: string): void {
    this.#builds.delete(name);
  }

  async #build(name: string, signal: AbortSignal): Promise<ReconcileResult> {
    const build = this.#builds.get(name);
    if (build === undefined || Buffer.isBuffer(build.output)) return { kind: 'done' };
    const output = await kustomize(build.directory, signal);
    signal.throwIfAborted();
    build.output = output;
    this.#onBuilt(name);
    return output instanceof Error
      ? { kind: 'retry', reason: 'the build failed' }
      : { kind: 'done' };
  }
}

/** The program that builds a kustomization on this machine, and its verb for that. */
export function findKustomize(): { readonly path: string; readonly verb: string } | undefined {
  for (const { program, verb } of PROGRAMS) {
    const path = maybeFindProgram(program);
    if (path !== undefined) return { path, verb };
  }
  return undefined;
}

/** `directory` is absolute, and so cannot be taken for an option or a URL. */
export async function kustomize(directory: string, signal: AbortSignal): Promise<Buffer | Error> {
  const found = findKustomize();
  if (!found)
    return new Error('neither kustomize nor kubectl is on this node; install one of them');
  try {
    const options = { signal, deadlineMs: DEADLINE_MS, ownGroup: true };
    return Buffer.from(
      (await runCommand(found.path, [found.verb, directory], options)) || '# none',
    );
  } catch (error) {
    return new Error(describeFailure(messageOf(error)));
  }
}

/** The program's complaint in one line, fit for a status and for alerts. */
export function describeFailure(complaint: string): string {
  const text = complaint
    // Remove deprecation warnings, and timestamps, which would cause a new status write at each
    // retry.
    .replace(/# Warning:.*\n|\bE\d{4} [\d:.]+ +\d+ \S+\] /g, '')
    .replace(QUOTED_INPUT, '$1 ... (run that command for the rest)')
    .replace(/\s+/g, ' ');
  return TOO_OLD.test(text) ? `${text}; this program may be too old: install kustomize 5` : text;
}
