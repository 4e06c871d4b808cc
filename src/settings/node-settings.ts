/** Settings of the Node object: its labels, taints and pods, and its cloud provider. */

import { isNamespaced } from '../../agents/node/pods/security/sysctls.ts';
import { ofFamily } from '../lib/ip.ts';
import { labelKeyProblems, labelValueProblems } from '../resources/common/names-validation.ts';
import { isRestrictedLabel } from '../resources/core/node-labels.ts';
import type { Taint } from '../resources/generated/kinds.ts';
import { byDefault, expected, list, oneOf, orEmpty, text, whole } from './setting-readers.ts';

const ITEMS_MAX = 256;
/** A node's /24, without the addresses of the tunnel, the gateway and broadcasts. */
const POD_ADDRESSES = 253;
const EFFECTS = ['NoSchedule', 'PreferNoSchedule', 'NoExecute'];
/** Labels that each node sets from the facts of its machine, so they cannot be configured. */
const OF_THE_MACHINE = /^(kubernetes\.io\/hostname|(beta\.)?kubernetes\.io\/(os|arch))$/;
const SYSCTL_PATTERN = /^([a-z0-9][-_a-z0-9]*[./])*([a-z0-9][-_a-z0-9]*\*?|\*)$/;

/**
 * Parses a list. `read` validates an item and returns its key; of several items with the same key,
 * the last wins.
 */
const items =
  (read: (item: string) => string) =>
  (value: unknown): string[] => {
    const byKey = list(ITEMS_MAX, (part) => {
      const item = text(part);
      return [read(item), item] as const;
    })(splitItems(value));
    return [...new Map(byKey).values()];
  };

export const NODE_SETTINGS = {
  nodeLabel: {
    describe:
      'labels of this node, key=value, separated by commas; set at each start, and never removed',
    ...byDefault([]),
    alias: 'node-labels',
    isRepeatable: true,
    read: items((item) => parseLabel(item)[0]),
  },
  nodeTaint: {
    describe:
      'taints of this node, key=value:Effect, separated by commas; set when its Node is created, later with kubectl taint',
    ...byDefault([]),
    alias: 'register-with-taints',
    isRepeatable: true,
    read: items((item) => {
      const { key, effect } = parseTaint(item);
      return `${key}:${effect}`;
    }),
  },
  maxPods: {
    describe:
      'maximum number of pods on this node; the built-in pod network has IPv4 addresses for 253',
    ...byDefault(110),
    read: whole(1, 10_000),
  },
  allowedUnsafeSysctls: {
    describe:
      'sysctls that pods may set besides the safe ones, separated by commas: names, or patterns that end in *',
    ...byDefault([]),
    isRepeatable: true,
    read: items((item) =>
      SYSCTL_PATTERN.test(item) && isNamespaced(item)
        ? item
        : expected(
            'sysctls that each pod has for itself: kernel.shm*, kernel.msg*, kernel.sem, fs.mqueue.* or net.*',
          ),
    ),
  },
  cloudProvider: {
    describe:
      'external: a cloud controller manager initializes this node and reports its addresses; --load-balancer is then off by default',
    ...byDefault(''),
    read: orEmpty(oneOf('external')),
  },
  providerId: {
    describe: "the cloud's id of this machine, for the Node's spec.providerID; cannot be changed",
    ...byDefault(''),
    read: orEmpty(text),
  },
} as const;

/** The items of a repeatable setting. An item of a YAML list may have commas too. */
export function splitItems(value: unknown): string[] {
  const parts = [value].flat().flatMap((one) => (one === '' ? [] : text(one).split(',')));
  return parts.map((part) => part.trim());
}

/** Returns a warning if the built-in pod network has fewer addresses than `maxPods`. */
export async function podsWithoutAddress(
  { maxPods, cniConfDir }: { readonly maxPods: number; readonly cniConfDir: string },
  clusterCidrs: readonly string[],
): Promise<string | undefined> {
  if (maxPods <= POD_ADDRESSES || ofFamily(clusterCidrs, 'IPv4') === undefined) return undefined;
  // Imported lazily: every command loads the settings, and few need this module.
  const { hasOwnCni } = await import('../../agents/node/network/cni-directory.ts');
  if (await hasOwnCni(cniConfDir)) return undefined;
  return `--max-pods is ${maxPods}, but this node has addresses for ${POD_ADDRESSES} pods: further ones start only with hostNetwork; lower it`;
}

/** Returns a warning that names what depends on another proxy, if the Service proxy is off. */
export function withoutServiceProxy({
  serviceProxy,
}: {
  readonly serviceProxy: string;
}): string | undefined {
  if (serviceProxy !== 'off') return undefined;
  return '--service-proxy is off, so cluster IPs, node ports, load balancers and Ingresses work on this node only through another proxy; run one, and give it the address of a replica, since the Service kubernetes needs it too';
}

/** Parses `key=value`. Throws an Error with the expected format, also for a label that no node may set. */
export function parseLabel(item: string): [key: string, value: string] {
  const [key = '', value = '', ...more] = item.split('=');
  if (more.length > 0 || !isLabel(key, value)) return expected('labels like disk=ssd');
  if (OF_THE_MACHINE.test(key))
    return expected(`labels without ${key}, which the node sets itself`);
  if (!isRestrictedLabel(key)) return [key, value];
  return expected(`labels that a node may give itself; set ${key} with kubectl label node`);
}

/** Parses `key=value:Effect` or `key:Effect`. Throws an Error with the expected format. */
export function parseTaint(item: string): Taint {
  const [, key = '', value = '', effect = ''] = /^([^=:]*)(?:=([^:]*))?:(.*)$/.exec(item) ?? [];
  if (isLabel(key, value) && EFFECTS.includes(effect))
    return { key, ...(value && { value }), effect };
  return expected(`taints like gpu=true:NoSchedule, each with one of ${EFFECTS.join(', ')}`);
}

const isLabel = (key: string, value: string): boolean =>
  labelKeyProblems(key).length === 0 && labelValueProblems(value).length === 0;
