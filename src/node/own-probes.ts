/** Adds the probes and notes that replicas and workers have alike; see src/health/README.md. */

import { dirname } from 'node:path';
import type { RuleHealth } from '../../agents/node/common/nftables/rule-health.ts';
import { describeRefusals } from '../../agents/node/common/rules-condition.ts';
import type { NodePart } from '../contracts/node-health.ts';
import { descriptorsProbe, diskProbe } from '../health/machine-probes.ts';
import { hasCode } from '../lib/errors.ts';
import { diskLoadMeter } from '../lib/linux/disk-load.ts';
import type { CommonCore, NodeContext } from './context.ts';

type Sources = {
  readonly ruleHealth: RuleHealth;
  /** Calls `changed` when this node's source of the cluster's state has changed or was lost. */
  readonly followLeader: (changed: () => void) => () => void;
};

/** The probe waits for a leader, so that its symptom ends as soon as there is one. */
const BARRIER_DEADLINE_MS = 60_000;
/** Without this table, no Service works on the node. */
const SERVICE_TABLE = 'skein';

export function startOwnProbes(
  { core, paths, shared: { evidence }, stops }: NodeContext<CommonCore>,
  { ruleHealth, followLeader }: Sources,
): void {
  const doubtState = () => evidence.doubt('cluster-state');
  const hasSymptom = (part: NodePart) => evidence.symptoms().some((one) => one.part === part);
  const ends = [
    evidence.addProbe('disk', diskProbe(paths.diskProbe, diskLoadMeter(dirname(paths.diskProbe)))),
    evidence.addProbe('descriptors', descriptorsProbe),
    evidence.addProbe('cluster-state', {
      what: "catching up with the cluster's state",
      async run({ signal }) {
        try {
          await core.store.readBarrier({ deadlineMs: BARRIER_DEADLINE_MS, signal });
          // With a broken disk, the state is current only until the cluster's next write.
          if (hasSymptom('disk')) doubtState();
        } catch (error) {
          // The barrier fails as soon as one write of the log is slow, which pods can cause. Only
          // the probe of the disk tells an overloaded disk from a broken one.
          if (!hasCode(error, 'disk-silent') || hasSymptom('disk')) throw error;
          // This run has not shown that the state is current, so the probe has to run again.
          doubtState();
        }
      },
    }),
    followLeader(doubtState),
    evidence.onChange(() => {
      // A replica applies only what its disk has stored, so a broken disk may hold its state back.
      if (hasSymptom('disk')) doubtState();
      // Without a free file descriptor, a request to a runtime that works fails too.
      if (hasSymptom('runtime')) evidence.doubt('descriptors');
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
