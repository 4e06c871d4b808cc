/** Connects fencing to the pod agent, which only sees a runtime that refuses some starts. */

import { readdir } from 'node:fs/promises';
import { SkeinError } from '../../../../src/lib/errors.ts';
import { ifMissing } from '../../../../src/lib/missing-files.ts';
import { LABEL } from '../common/labels.ts';
import type { ContainerRuntime } from '../ports.ts';
import { LeaseKeeper, type LeaseKeeperComponents } from './lease-keeper.ts';

export type FencingComponents = Omit<LeaseKeeperComponents, 'runtime' | 'hasCheckpoint'> & {
  readonly runtime: ContainerRuntime;
};

export type Fencing = {
  /** The runtime for the pod agent. */
  readonly runtime: ContainerRuntime;
  stop(): void;
};

/** Starts keeping the node's fencing leases. `root` is the pod agent's directory. */
export async function startFencing(
  components: FencingComponents,
  { nodeName, root }: { readonly nodeName: string; readonly root: string },
): Promise<Fencing> {
  const hasCheckpoint = async (uid: string) =>
    (await readdir(`${root}/pods/${uid}`).catch(ifMissing([]))).length > 0;
  const keeper = new LeaseKeeper({ ...components, hasCheckpoint }, nodeName);
  await keeper.start();
  return { runtime: fencedRuntime(components, keeper), stop: () => keeper.stop() };
}

function fencedRuntime({ runtime, log }: FencingComponents, keeper: LeaseKeeper): ContainerRuntime {
  const requireLease = (labels: Readonly<Record<string, string>> = {}): void => {
    if (keeper.lacksWatchdog(labels[LABEL.podUid] ?? '')) {
      const message = "the watchdog of the pod's fencing lease has ended, and is being replaced";
      throw new SkeinError('command-failed', message, { retryable: true });
    }
    if (keeper.mayRun(labels[LABEL.podUid] ?? '')) return;
    const message = "the pod's fencing lease has expired; the node needs a quorum to renew it";
    // Log the refusal too, because without a quorum the pod's event cannot be written.
    log.warn({ pod: `${labels[LABEL.podNamespace]}/${labels[LABEL.podName]}` }, message);
    throw new SkeinError('no-leader', message, { retryable: true });
  };
  const guarded: Pick<ContainerRuntime, 'runSandbox' | 'create' | 'start'> = {
    async runSandbox(request, signal) {
      requireLease(request.labels);
      return runtime.runSandbox(request, signal);
    },
    async create(request, signal) {
      requireLease(request.labels);
      return runtime.create(request, signal);
    },
    async start(id, signal) {
      if (keeper.hasLeases()) requireLease((await runtime.inspect(id, signal))?.labels);
      return runtime.start(id, signal);
    },
  };
  return new Proxy(runtime, {
    get(target, name) {
      if (name === 'runSandbox' || name === 'create' || name === 'start') return guarded[name];
      const value: unknown = Reflect.get(target, name);
      return typeof value === 'function' ? value.bind(target) : value;
    },
  });
}
