/** Finds the processes and the network of pods, for other agents. Docker is asked only after a change. */

import type { Client } from '../../../src/client/types.ts';
import type { Clock } from '../../../src/lib/clock.ts';
import { readProcessStat } from '../../../src/lib/linux/process-stat.ts';
import {
  type PodIdentity,
  type RunningPod,
  sandboxPidOf,
  type WatchRunningPods,
} from '../common/running-pods.ts';
import { withTimeout } from './common/deadlines.ts';
import { LABEL, nodeFilter, ownedBy } from './common/labels.ts';
import { mirroredUid } from './common/static-pods.ts';
import type { ContainerInspection, ContainerRuntime } from './ports.ts';
import { podResolvConfPath } from './sandbox/etc-writer.ts';

type Networks = ReadonlyMap<string, Pick<RunningPod, 'ips' | 'link'>>;

/**
 * Undefined while the sandbox's network is being attached. That result is not cached, because
 * Docker sends no event when the attachment finishes.
 */
type Found = RunningPod | 'absent' | undefined;

export type RunningPodsComponents = {
  readonly runtime: Pick<ContainerRuntime, 'execSync' | 'inspect' | 'list' | 'watch'>;
  /** Networks by sandbox id. An entry has no IPs while its sandbox is being attached. */
  readonly networks: () => Promise<Networks>;
  readonly client: Pick<Client, 'informer'>;
  readonly clock: Clock;
  readonly nodeName: string;
  /** The pod agent's directory. */
  readonly root: string;
};

export function runningPodsOf(components: RunningPodsComponents): WatchRunningPods {
  const { runtime, client, nodeName } = components;
  return (onChange, watching) => {
    /**
     * A cache by the pod uid in the container labels. An event deletes the pod's entry, so an
     * inspection that was in flight writes its stale result to an entry that is no longer used.
     */
    const known = new Map<string, { found?: Found; startTimes?: string }>();
    const listener = {
      onConnected() {
        known.clear();
        onChange();
      },
      onEvent({ labels }: Pick<ContainerInspection, 'labels'>) {
        if (known.delete(labels[LABEL.podUid] ?? '')) onChange();
      },
    };
    void runtime.watch(nodeFilter(nodeName), listener, watching);
    return {
      exec: (id, command, signal) => runtime.execSync(id, command, {}, signal),
      async find(pods, signal) {
        let read: Promise<Networks> | undefined;
        const networks = () => (read ??= components.networks());
        const findOne = async (wanted: PodIdentity) => {
          const pod = client.informer('Pod').get(wanted);
          if (pod?.metadata.uid !== wanted.uid) return undefined;
          const uid = mirroredUid(pod) ?? wanted.uid;
          const entry = known.get(uid) ?? {};
          known.set(uid, entry);
          const hostNetwork = pod.spec.hostNetwork === true;
          const asked = { ...wanted, uid, hostNetwork };
          // While Docker is down it reports no exits, and the kernel may give a cached pid to
          // another process. So the cache is valid only while the process start times match.
          if (entry.found === undefined || entry.startTimes !== (await startTimesOf(entry.found))) {
            const found = await inspectPod({ ...components, networks }, asked, signal);
            Object.assign(entry, { found, startTimes: await startTimesOf(found) });
          }
          const isTerminating = pod.metadata.deletionTimestamp !== undefined;
          return typeof entry.found === 'object' ? { ...entry.found, isTerminating } : undefined;
        };
        return Promise.all(pods.map(findOne));
      },
    };
  };
}

async function startTimesOf(found: Found): Promise<string> {
  if (typeof found !== 'object') return '';
  const pids = [sandboxPidOf(found), ...found.containers.map(({ pid }) => pid)];
  return (await Promise.all(pids.map(readProcessStat))).map((stat) => stat?.startTime).join();
}

async function inspectPod(
  { runtime, networks, clock, nodeName, root }: RunningPodsComponents,
  { namespace, name, uid, hostNetwork }: PodIdentity & { readonly hostNetwork: boolean },
  signal: AbortSignal,
): Promise<Found> {
  const inspected = await withTimeout('inspect', { clock, signal }, async (inner) => {
    const listed = await runtime.list(`${LABEL.podUid}=${uid}`, inner);
    const alive = listed.filter(({ state }) => state !== 'exited');
    return Promise.all(alive.map(({ id }) => runtime.inspect(id, inner)));
  });
  const running = inspected.flatMap((one) => {
    const owned = one?.state === 'running' && one.pid > 0 ? ownedBy(one.labels) : undefined;
    // The uid may come from a mirror pod's annotation, which anyone who writes the pod can set.
    // Check namespace and name too, so that the annotation cannot select another pod.
    const isOfPod = owned?.podNamespace === namespace && owned.podName === name;
    return one && isOfPod && one.labels[LABEL.node] === nodeName ? [{ ...one, owned }] : [];
  });
  const sandbox = running
    .filter(({ owned }) => owned.container === undefined)
    .toSorted((a, b) => b.createdAtMs - a.createdAtMs)[0];
  if (sandbox === undefined) return 'absent';
  const network = hostNetwork ? { ips: [], link: undefined } : (await networks()).get(sandbox.id);
  if (network === undefined || (!hostNetwork && network.ips.length === 0)) return undefined;
  const containers = running
    .flatMap(({ id, pid, owned: { container, sandboxId } }) =>
      container !== undefined && sandboxId === sandbox.id ? [{ name: container, id, pid }] : [],
    )
    .toSorted((a, b) => a.name.localeCompare(b.name));
  const netnsPath = `/proc/${sandbox.pid}/ns/net`;
  const { ips, link } = network;
  const resolvConfPath = podResolvConfPath(root, uid);
  return { sandboxId: sandbox.id, netnsPath, ips, link, hostNetwork, resolvConfPath, containers };
}
