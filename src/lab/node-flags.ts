/** The flags in which a lab's nodes differ from the product's defaults, each with its reason. */

import { totalmem } from 'node:os';
import { hardDefaults } from '../../agents/node/pods/eviction/thresholds.ts';
import type { LabFamilies } from './plan.ts';
import type { LabState } from './state.ts';

export type Difference = { readonly flag: string; readonly reason: string };

type Setup = Pick<LabState, 'diskMib' | 'ipFamilies'>;

const FAMILY_FLAGS: Readonly<Record<LabFamilies, readonly string[]>> = {
  ipv4: [],
  dual: [
    '--cluster-cidr=10.244.0.0/16,fd00:10:244::/56',
    '--service-cidr=10.96.0.0/16,fd00:10:96::/112',
  ],
  ipv6: ['--cluster-cidr=fd00:10:244::/56', '--service-cidr=fd00:10:96::/112'],
};

/** Each host gets its own values of these flags when it starts (`boot.ts`). */
const OF_EACH_HOST: readonly Difference[] = [
  { flag: '--cgroup-root', reason: "the hosts share the machine's cgroup tree" },
  { flag: '--advertise-address', reason: 'the lab gives each host its addresses' },
];

/**
 * Returns the flags that every node of a new lab gets before the user's. A lab must show what users
 * get, so a flag belongs here only if sharing one machine forces it, or if the user has asked for it.
 */
export function labFlags({ diskMib, ipFamilies = 'ipv4' }: Setup): Difference[] {
  const ownSignals = diskMib === undefined ? /^memory\./ : /^(memory|nodefs)\./;
  const thresholds = hardDefaults(totalmem()).filter((threshold) => ownSignals.test(threshold));
  return [
    {
      flag: `--eviction-hard=${thresholds.join(',')}`,
      reason: "the hosts share the machine's disk, whose other files must not evict pods",
    },
    {
      flag: '--image-gc-high-threshold-percent=100',
      reason: "the hosts share the machine's disk, whose other files must not delete images",
    },
    ...FAMILY_FLAGS[ipFamilies].map((flag) => ({ flag, reason: `--ip-families ${ipFamilies}` })),
  ];
}

/** Returns the flags that all nodes of an existing lab start with. */
export function differencesOf(lab: Setup & Pick<LabState, 'flags'>): Difference[] {
  const reasons = new Map(labFlags(lab).map(({ flag, reason }) => [flag, reason]));
  const given = 'it was given when the lab was created';
  return [
    ...OF_EACH_HOST,
    ...lab.flags.map((flag) => ({ flag, reason: reasons.get(flag) ?? given })),
  ];
}
