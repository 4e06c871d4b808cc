/** NetworkChaos: translates its spec and targets into an effect and flows. */

import type { Chance, Effect, TokenBucket } from '../../../../faults/network/effect.ts';
import type { Flow, Peer, PodGroup } from '../../faults/network/placement.ts';
import { applyPodFault, measurePodFault } from '../../faults/network/pod-fault.ts';
import { renewNetworkFault } from '../../faults/network/tables.ts';
import { chaosDurationMs } from '../../kinds/duration.ts';
import type { TargetStatus } from '../../kinds/injection.ts';
import { parsePercent, parseRate, withoutIgnored } from '../../kinds/network-chaos.ts';
import type { NetworkChaosSpec } from '../../kinds/schemas/pod-faults.ts';
import type { Injector, InjectorContext, LocalTarget } from '../injector.ts';
import { resolveExternalTargets } from './external-targets.ts';

/**
 * The token bucket for the `rate` setting. A burst is one jumbo frame or one millisecond of
 * traffic, whichever is larger. The queue holds 1000 packets of 1500 bytes, like netem's.
 */
const RATE_BURST_BYTES_MIN = 9100;
const RATE_QUEUE_BYTES = 1000 * 1500;

export const networkChaos: Injector = {
  async inject(context) {
    const { peers, unresolved } = await resolveExternalTargets(context.lease, externalsOf(context));
    await apply(context, peers);
    return context.targets.map((target): TargetStatus => {
      const { id, selectorKey } = target;
      const message = refusalOf(target) ?? (selectorKey === '.' ? unresolved : undefined);
      if (message === undefined) return { id, selectorKey, phase: 'Injected' };
      return { id, selectorKey, phase: 'Failed', message };
    });
  },

  async measure(context) {
    return { counters: await measurePodFault(context.lease, effectOf(faultOf(context))) };
  },

  async renew(context) {
    await renewNetworkFault(context.lease);
    const { peers, hasGrown } = await resolveExternalTargets(context.lease, externalsOf(context));
    if (hasGrown) await apply(context, peers);
  },
};

const faultOf = ({ spec }: InjectorContext) => withoutIgnored(spec.fault as NetworkChaosSpec);
const externalsOf = (context: InjectorContext) => faultOf(context).externalTargets ?? [];

function apply(context: InjectorContext, externals: readonly Peer[]): Promise<void> {
  return applyPodFault(context.lease, effectOf(faultOf(context)), flowsOf(context, externals));
}

function refusalOf({ running }: LocalTarget): string | undefined {
  if (running?.hostNetwork) {
    return "the pod has hostNetwork, so its packets are the node's: name its address and port in externalTargets, or use a NodeChaos";
  }
  if (running?.link !== undefined) return undefined;
  return 'the pod has no veth link to its node: NetworkChaos needs the CNI plugin ptp, the default, or one like it';
}

function flowsOf(context: InjectorContext, externals: readonly Peer[]): Flow[] {
  const { direction = 'to', target, externalTargets = [] } = faultOf(context);
  const group = (key: string): PodGroup => ({
    addresses: context.spec.addresses?.[key] ?? [],
    local: context.targets.flatMap(({ selectorKey, running }) =>
      selectorKey === key && running?.link !== undefined && !running.hostNetwork
        ? [{ link: running.link, ips: running.ips }]
        : [],
    ),
  });
  const [pods, targets] = [group('.'), group('.Target')];
  const others = target === undefined && externalTargets.length === 0 ? 'all' : externals;
  const to: Flow[] = [
    { senders: pods, receivers: targets },
    { side: 'sent', pods, others },
  ];
  const from: Flow[] = [
    { senders: targets, receivers: pods },
    { side: 'received', pods, others },
  ];
  return { to, from, both: [...to, ...from] }[direction];
}

/** Settings of zero are left out, so that they are not counted as an effect. */
function effectOf(spec: NetworkChaosSpec): Effect {
  if (spec.action === 'partition') return { loss: { percent: 100, correlation: 0 } };
  const loss = chanceOf(spec.loss?.loss, spec.loss?.correlation);
  const duplicate = chanceOf(spec.duplicate?.duplicate, spec.duplicate?.correlation);
  const corrupt = chanceOf(spec.corrupt?.corrupt, spec.corrupt?.correlation);
  const delay = delayOf(spec);
  const bucket = bucketOf(spec);
  return {
    ...(delay && { delay }),
    ...(loss && { loss }),
    ...(duplicate && { duplicate }),
    ...(corrupt && { corrupt }),
    ...(bucket && { bucket }),
  };
}

function chanceOf(text: string | undefined, correlation: string | undefined): Chance | undefined {
  const percent = parsePercent(text);
  return percent ? { percent, correlation: parsePercent(correlation) ?? 0 } : undefined;
}

function delayOf({ delay }: NetworkChaosSpec): Effect['delay'] {
  const latencyMs = chaosDurationMs(delay?.latency ?? '0') ?? 0;
  const jitterMs = chaosDurationMs(delay?.jitter ?? '0') ?? 0;
  if (delay === undefined || latencyMs + jitterMs === 0) return undefined;
  const chance = chanceOf(delay.reorder?.reorder, delay.reorder?.correlation);
  const reorder = chance && { ...chance, gap: delay.reorder?.gap || 1 };
  const correlation = parsePercent(delay.correlation) ?? 0;
  return { latencyMs, jitterMs, correlation, ...(reorder && { reorder }) };
}

function bucketOf({ bandwidth, rate }: NetworkChaosSpec): TokenBucket | undefined {
  const bitsPerSecond = parseRate((bandwidth ?? rate)?.rate ?? '');
  if (bitsPerSecond === undefined) return undefined;
  if (bandwidth === undefined) {
    const burstBytes = Math.max(RATE_BURST_BYTES_MIN, Math.ceil(bitsPerSecond / 8000));
    return { bitsPerSecond, burstBytes, queueBytes: RATE_QUEUE_BYTES };
  }
  const { buffer, limit, peakrate, minburst = 0 } = bandwidth;
  const peak = peakrate ? { peak: { bitsPerSecond: peakrate, burstBytes: minburst } } : {};
  return { bitsPerSecond, burstBytes: buffer, queueBytes: limit, ...peak };
}
