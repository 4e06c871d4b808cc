/** For injectors that put a proxy into each target's pod. */

import { type RunningPod, sandboxPidOf } from '../../../../../agents/node/common/running-pods.ts';
import { SkeinError } from '../../../../lib/errors.ts';
import {
  ensureProxy,
  type PodNetwork,
  type ProxyPlan,
  proxyCounters,
  removeOtherProxies,
  renewProxies,
} from '../../faults/proxy/pod-proxies.ts';
import type { Injector, InjectorContext } from '../injector.ts';
import { injectEach } from './per-target.ts';

export type ProxiedPod = RunningPod & PodNetwork;

const ON_HOST = 'the pod has hostNetwork, so the fault would hit its node: select other pods';

/** `counters` are reported from the start, as 0. The containers of a pod share its proxy. */
export function withProxies(
  counters: readonly string[],
  planOf: (context: InjectorContext, pod: ProxiedPod) => Promise<ProxyPlan>,
): Injector {
  const zeros = Object.fromEntries(counters.map((name) => [name, 0]));
  return {
    async inject(context) {
      const { lease, targets } = context;
      await removeOtherProxies(lease, [...podsOf(context).keys()]);
      const started = new Map<string, Promise<void>>();
      return injectEach(targets, async ({ running }) => {
        if (running === undefined) return false;
        if (running.hostNetwork) throw new SkeinError('config-invalid', ON_HOST);
        const pod = proxied(running);
        if (!started.has(pod.id)) {
          started.set(
            pod.id,
            ensureProxy(lease, pod, () => planOf(context, pod)),
          );
        }
        await started.get(pod.id);
        return true;
      });
    },
    measure: async ({ lease }) => ({ counters: { ...zeros, ...(await proxyCounters(lease)) } }),
    renew: (context) => renewProxies(context.lease, [...podsOf(context).values()]),
  };
}

function podsOf({ targets }: InjectorContext): Map<string, ProxiedPod> {
  const pods = targets.flatMap(({ running }) => (running?.hostNetwork === false ? running : []));
  return new Map(pods.map(proxied).map((pod) => [pod.id, pod]));
}

function proxied(pod: RunningPod): ProxiedPod {
  return { ...pod, id: pod.sandboxId.slice(0, 12), pid: sandboxPidOf(pod) };
}
