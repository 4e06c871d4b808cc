/** The probes of what every pod needs for its start: the container runtime, and a sandbox. */

import type { Evidence, Probe } from '../../../../src/contracts/node-health.ts';
import { messageOf } from '../../../../src/lib/errors.ts';
import { diskLoadMeter } from '../../../../src/lib/linux/disk-load.ts';
import { PROBE_GROUP, parentName } from '../cgroups/tree.ts';
import { withTimeout } from '../common/deadlines.ts';
import { LABEL } from '../common/labels.ts';
import type { PodServices } from '../deps.ts';
import type { PodNetwork } from '../ports.ts';
import { expectRuntimeAttachment } from './runtime-network.ts';

type Ports = Pick<PodServices, 'runtime' | 'clock' | 'settings'> & {
  readonly evidence: Evidence;
  /** Returns the network for the test sandbox, or undefined if the test must not use one. */
  readonly probeNetwork?: (() => Promise<PodNetwork | undefined>) | undefined;
  readonly isCrowded?: (() => boolean) | undefined;
};

const RUNTIME_PERIOD_MS = 10_000;
/** A small machine that starts many pods needs several seconds for each sandbox. */
const SANDBOX_PATIENCE_MS = 15_000;
/**
 * Overloaded processors excuse a test sandbox for this long. The excuse ends, because a machine can
 * be overloaded for ever, and its runtime may hang all the same.
 */
const CROWDED_PATIENCE_MS = 60_000;
const PROBE_NAME = 'skein-probe';
/** No container has this label, so the runtime's answer is short on any node. */
const UNUSED_LABEL = 'dev.skein.none=true';
/**
 * Pods can fill the disk and take all pod addresses, and pods must not impair their node. So a test
 * sandbox that fails for one of these reasons is no symptom. The condition DiskPressure reports a
 * full disk, and the node warns at its start if `--max-pods` exceeds its addresses.
 */
const TAKEN_BY_PODS = /no space left on device|disk quota exceeded|no IP addresses available/i;

/** Adds both probes. Returns the function that removes them. */
export function addStartProbes(ports: Ports): () => void {
  const { evidence, runtime, clock, isCrowded = () => false } = ports;
  // The runtime may keep its files on any disk.
  const diskLoad = diskLoadMeter();
  let startedMs = 0;
  const ofRuntime: Probe = {
    what: 'a request to the container runtime',
    periodMs: RUNTIME_PERIOD_MS,
    run: async ({ signal }) => void (await runtime.list(UNUSED_LABEL, signal)),
  };
  const ofSandbox: Probe = {
    what: 'the start of a test sandbox',
    patienceMs: SANDBOX_PATIENCE_MS,
    load() {
      const [isDiskOverloaded, wasCrowded] = [diskLoad(), isCrowded()];
      const isRecent = () => clock.monotonicMs() - startedMs < CROWDED_PATIENCE_MS;
      return (ms) => isDiskOverloaded(ms) || ((wasCrowded || isCrowded()) && isRecent());
    },
    run({ signal }) {
      startedMs = clock.monotonicMs();
      evidence.doubt('disk');
      return startTestSandbox(ports, signal).catch((error: unknown) => {
        if (!TAKEN_BY_PODS.test(messageOf(error))) throw error;
      });
    },
  };
  const removals = [
    evidence.addProbe('runtime', ofRuntime),
    evidence.addProbe('sandbox', ofSandbox),
  ];
  return () => {
    for (const remove of removals) remove();
  };
}

/**
 * Starts, connects and removes a sandbox. It has no labels of a pod, so no pod actor adopts
 * it. Its name is fixed, so the next test replaces a sandbox that a crash has left.
 */
async function startTestSandbox(ports: Ports, signal: AbortSignal): Promise<void> {
  const { runtime, clock, settings } = ports;
  const { nodeName, sandboxImage: image } = settings;
  // The cleanup must also run after an abort.
  const cleanup = { clock, signal: new AbortController().signal };
  await runtime.ensureSandboxImage(image, signal);
  const network = await ports.probeNetwork?.();
  const connectsItself = runtime.useNetwork !== undefined;
  using _expected =
    network && (await expectRuntimeAttachment({ runtime, network }, { clock, signal }));
  const pod = { namespace: 'kube-system', name: PROBE_NAME, uid: `${PROBE_NAME}-${nodeName}` };
  // containerd's default cgroup for a sandbox is a path, which its systemd driver refuses.
  const needsSlice =
    runtime.name === 'containerd' && (await runtime.info(signal)).groupDriver === 'systemd';
  const id = await runtime.runSandbox(
    {
      pod,
      attempt: 0,
      image,
      labels: { [LABEL.node]: nodeName },
      // A runtime that runs the CNI plugins itself skips them only for the host's network.
      hostNetwork: connectsItself && network === undefined,
      hostIpc: false,
      pid: 'container',
      ...(needsSlice && { parentGroup: parentName(PROBE_GROUP, 'systemd') }),
    },
    signal,
  );
  try {
    if (network === undefined) return;
    const { pid, cniResult } = (await runtime.inspect(id, signal)) ?? {};
    if (!pid) throw new Error('the sandbox ended right after its start');
    const target = {
      podUid: PROBE_NAME,
      namespace: pod.namespace,
      name: pod.name,
      containerId: id,
      netnsPath: `/proc/${pid}/ns/net`,
      hostPorts: [],
      ...(connectsItself && { byRuntime: { result: cniResult } }),
    };
    try {
      await network.attach(target, signal);
    } finally {
      await withTimeout('detach', cleanup, (inner) => network.detach(target, inner));
    }
  } finally {
    await withTimeout('remove', cleanup, (inner) => runtime.remove(id, inner));
  }
}
