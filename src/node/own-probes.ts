/** Adds the probes and notes that replicas and workers have alike; see src/health/README.md. */

import { dirname } from 'node:path';
import type { RuleHealth } from '../../agents/node/common/nftables/rule-health.ts';
import { describeRefusals } from '../../agents/node/common/rules-condition.ts';
import { descriptorsProbe, diskProbe } from '../health/machine-probes.ts';
import { diskLoadMeter } from '../lib/linux/disk-load.ts';
import type { CommonCore, NodeContext } from './context.ts';

type Sources = {
  readonly ruleHealth: RuleHealth;
  /** Calls `changed` when this node's source of the cluster's state has changed or was lost. */
  readonly followLeader: (changed: () => void) => () => void;
  /** True while this node's copy of the state waits for the disk. Default: it never does. */
  readonly waitsForDisk?: () => boolean;
};

/** The probe waits for a leader, so that its symptom ends as soon as there is one. */
const BARRIER_DEADLINE_MS = 60_000;
/** Without this table, no Service works on the node. */
const SERVICE_TABLE = 'skein';

export function startOwnProbes(
  { core, paths, shared: { evidence }, stops }: NodeContext<CommonCore>,
  { ruleHealth, followLeader, waitsForDisk }: Sources,
): void {
  const doubtState = () => evidence.doubt('cluster-state');
  const diskLoad = diskLoadMeter(dirname(paths.diskProbe));
  const ends = [
    evidence.addProbe('disk', diskProbe(paths.diskProbe, diskLoad)),
    evidence.addProbe('descriptors', descriptorsProbe),
    evidence.addProbe('cluster-state', {
      what: "catching up with the cluster's state",
      load() {
        const isOverloaded = diskLoad();
        return (elapsedMs) => waitsForDisk?.() === true && isOverloaded(elapsedMs);
      },
      run: ({ signal }) => core.store.readBarrier({ deadlineMs: BARRIER_DEADLINE_MS, signal }),
    }),
    followLeader(doubtState),
    evidence.onChange(() => {
      // A replica applies only what its disk has stored, so a broken disk may hold its state back.
      if (evidence.symptoms().some(({ part }) => part === 'disk')) doubtState();
    }),
    ruleHealth.subscribe(() => {
      const refusals = ruleHealth.refusals().filter(({ table }) => table.name === SERVICE_TABLE);
      evidence.note('service-rules', describeRefusals(refusals)?.message.split('; ')[0]);
    }),
  ];
  stops.add('probes', async () => {
    for (const end of ends.toReversed()) end();
  });
}
