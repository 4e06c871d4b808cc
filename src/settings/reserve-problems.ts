/** Warns of resource reserves that are valid, but probably a mistake on this machine. */

import { availableParallelism, totalmem } from 'node:os';
import { hardReservation, readThresholds } from '../../agents/node/pods/eviction/thresholds.ts';
import { readAmounts } from '../resources/common/amounts.ts';
import { milliOf, unitsOf, ZERO } from '../resources/common/quantity.ts';
import { fixedReserves } from './kubelet-configuration.ts';
import { KUBE_RESERVED_MIB } from './resource-settings.ts';
import type { NodeConfig } from './settings.ts';

type Reserves = Pick<NodeConfig, 'kubeReserved' | 'systemReserved' | 'evictionHard'>;
type Machine = { readonly memoryBytes: number; readonly cpus: number };

const MIB = 1024 * 1024;
const BOTH = '--kube-reserved and --system-reserved';

/**
 * Returns warnings of the form `problem; remedy`. They do not stop the node: the machine may have
 * lost memory since it was configured, and the node may be an unattended voter.
 */
export function reserveProblems(
  config: Reserves,
  { memoryBytes, cpus }: Machine = { memoryBytes: totalmem(), cpus: availableParallelism() },
): string[] {
  const { kubeReserved, systemReserved } = fixedReserves(config);
  const [kube, system] = [readAmounts(kubeReserved), readAmounts(systemReserved)];
  const none = { soft: [], softGracePeriod: [], minimumReclaim: [] };
  const thresholds = readThresholds({ ...none, hard: config.evictionHard });
  const eviction = readAmounts(hardReservation(thresholds, { memoryBytes, diskBytes: 0 }));
  const [kubeBytes = 0, systemBytes = 0, evictionBytes = 0] = [kube, system, eviction].map(
    (amounts) => unitsOf(amounts.get('memory') ?? ZERO),
  );
  const keptBytes = kubeBytes + systemBytes + evictionBytes;
  const keptMilli = milliOf(kube.get('cpu') ?? ZERO) + milliOf(system.get('cpu') ?? ZERO);
  const mib = (bytes: number) => Math.floor(bytes / MIB);
  const unlimited = kubeBytes + systemBytes >= memoryBytes ? ', and nothing limits the others' : '';
  const problems = [
    keptBytes >= memoryBytes &&
      `${BOTH} with --eviction-hard keep ${mib(keptBytes)} MiB of this machine's ${mib(memoryBytes)}: no pod that requests memory fits${unlimited}; lower them`,
    keptMilli >= cpus * 1000 &&
      `${BOTH} keep ${keptMilli / 1000} of this machine's ${cpus} CPUs: no pod that requests CPU fits; lower them`,
    kubeBytes < MIB &&
      `--kube-reserved replaces the default, and keeps no memory for Skein and the runtime; give it memory=${KUBE_RESERVED_MIB}Mi, and 9Mi more for each pod`,
  ];
  return problems.filter((problem) => problem !== false);
}
