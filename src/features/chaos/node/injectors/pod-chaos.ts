/** PodChaos on a node: pod-failure and container-kill. The leader carries out pod-kill itself. */

import { hash } from 'node:crypto';
import { join } from 'node:path';
import { sandboxPidOf } from '../../../../../agents/node/common/running-pods.ts';
import { freezing, hasStopped, isFrozen } from '../../../../extension/containers/freezer.ts';
import { readText, replaceText } from '../../../../faults/lease-files.ts';
import { identify, isAlive, type ProcessId, waitGone } from '../../../../faults/signals.ts';
import type { Change, Command } from '../../../../faults/types.ts';
import { SkeinError } from '../../../../lib/errors.ts';
import { heldDown, setHeldDown } from '../../faults/pods/held-down.ts';
import { addToTally, tallyOf } from '../../faults/pods/tally.ts';
import type { Injector, InjectorContext, RunningPod } from '../injector.ts';
import { containerOf, injectEach } from './per-target.ts';

/**
 * How long a killed process may take to exit. It exits only once it has left its system call, and
 * with cgroup v1 only when it is not frozen.
 */
const EXIT_DEADLINE_MS = 15_000;

export const podChaos: Injector = {
  inject: (context) => injectorFor(context).inject(context),
  measure: (context) => injectorFor(context).measure(context),
};

const injectorFor = ({ spec }: InjectorContext): Injector =>
  (spec.fault as { readonly action: string }).action === 'container-kill'
    ? containerKill
    : podFailure;

/**
 * Each kill is recorded in the lease before the signal is sent. So a later call does not kill
 * again, and only checks that the process has died.
 */
const containerKill: Injector = {
  async inject({ targets, lease }) {
    const killed = new Set(await lease.names());
    return injectEach(targets, async (target) => {
      const victimFile = join(lease.directory, `victim-${hash('sha256', target.id)}`);
      if (!killed.has(target.id)) {
        const pid = containerOf(target)?.pid;
        const found = pid === undefined ? undefined : await identify(pid);
        if (found === undefined) return false;
        replaceText(victimFile, JSON.stringify(found));
        await lease.change({
          name: target.id,
          apply: ['busybox', 'kill', '-KILL', String(pid)],
          undo: ['busybox', 'true'],
          process: found.pid,
        });
        await waitGone(found, EXIT_DEADLINE_MS);
      }
      const victim = JSON.parse(readText(victimFile) || 'null') as ProcessId | null;
      // Release 0.4.0 kept no such file.
      if (victim === null) return true;
      if (await isAlive(victim)) {
        const text = `its process ${victim.pid} has outlived SIGKILL: it is frozen or waits for a device`;
        throw new SkeinError('command-failed', text);
      }
      addToTally(lease, 'containersKilled', String(victim.pid), 1);
      return true;
    });
  },
  measure: async ({ lease }) => ({
    counters: { containersKilled: tallyOf(lease, 'containersKilled') },
  }),
};

const podFailure: Injector = {
  async inject({ targets, lease }) {
    const wanted = targets.filter(({ running }) => isToFail(running));
    const pods = wanted.flatMap(({ running }) => running ?? []);
    const ids = new Set(
      pods.flatMap((pod) => [pod.sandboxId, ...pod.containers.map(({ id }) => id)]),
    );
    for (const name of (await lease.names()).toReversed()) {
      if (!ids.has(name)) await lease.revert(name);
    }
    for (const id of heldDown(lease)) setHeldDown(lease, id, ids.has(id));
    return injectEach(wanted, async ({ running }) => {
      if (running === undefined) return false;
      const { sandboxId, hostNetwork, containers } = running;
      const changes = await Promise.all(containers.map((one) => freezing(one.id, one)));
      // Suspend the pod's probes before freezing it, so that no liveness probe fails.
      setHeldDown(lease, sandboxId, true);
      for (const change of changes) await lease.change(change);
      if (!hostNetwork) await lease.change(refusing(sandboxId, lease.id, sandboxPidOf(running)));
      return true;
    });
  },

  async measure({ targets, lease }) {
    const onRecord = new Set(await lease.names());
    const containers = targets.flatMap(({ running }) => running?.containers ?? []);
    for (const container of containers.filter(({ id }) => onRecord.has(id))) {
      if (await isFrozen(container).catch(() => true)) continue;
      throw new SkeinError('command-failed', `the container ${container.name} was thawed`);
    }
    for (const { running, pod } of targets) {
      if (running === undefined || !isToFail(running)) continue;
      const stopped = await Promise.all(
        running.containers.map((one) => onRecord.has(one.id) && hasStopped(one).catch(() => false)),
      );
      addToTally(
        lease,
        'podsFailed',
        pod?.uid ?? running.sandboxId,
        Number(stopped.every(Boolean)),
      );
    }
    return { counters: { podsFailed: tallyOf(lease, 'podsFailed') } };
  },
};

/** A terminating pod is not frozen, because it could not handle the SIGTERM of its deletion. */
const isToFail = (pod: RunningPod | undefined): boolean =>
  pod !== undefined && !pod.isTerminating && pod.containers.length > 0;

/**
 * Returns a change that rejects incoming traffic in the network namespace of `pid`. Without it, the
 * kernel would still accept connections for the frozen processes.
 */
function refusing(name: string, leaseId: string, pid: number): Change {
  const table = `inet skein_failure_${leaseId}`;
  const nft = (script: string): Command => ['nsenter', `--net=/proc/${pid}/ns/net`, 'nft', script];
  const drop = `add table ${table}; delete table ${table}`;
  const rules = 'meta l4proto tcp reject with tcp reset; meta l4proto { udp, sctp } reject';
  const chain = `chain input { type filter hook input priority -10; iif lo accept; ${rules}; }`;
  const apply = nft(`${drop}; table ${table} { ${chain}; }`);
  return { name, apply, undo: nft(drop), process: pid };
}
