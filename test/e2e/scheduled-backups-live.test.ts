/** Pods write to local volumes during a backup, without hooks and with the strictest of probes. */

import t, { type Test } from 'tap';
import { sftpRepository } from '../support/repositories.ts';
import { runCases } from './replicated-volumes/cases.ts';
import type { VolumeLab } from './replicated-volumes/volume-lab.ts';
import { Workload } from './replicated-volumes/workload.ts';
import { backUp, DEADLINE_MS, uplinkOf } from './restore/support.ts';
import { waitFor } from './support/cluster.ts';
import { SKEIN } from './support/program.ts';

/** At every instant `a` is as long as `z`, or one byte longer. A reader takes time for `m`. */
const WRITE = `cd /data; [ -e z ] && exec sleep 9000
  head -c 20000000 /dev/urandom > m
  while :; do echo >> a; echo >> m; echo >> z; sleep 0.01; done`;

await runCases(t, { name: 'e2e-instant', nodes: 1, workers: 1 }, { oneInstant });

async function oneInstant(t: Test, lab: VolumeLab): Promise<void> {
  // No command can be started in a frozen container.
  const livenessProbe = {
    exec: { command: ['true'] },
    periodSeconds: 1,
    timeoutSeconds: 60,
    failureThreshold: 1,
  };
  const start = async (host: string) => {
    const workload = await Workload.start(lab, host, {
      claim: { storageClassName: 'local' },
      pod: { nodeSelector: { 'kubernetes.io/hostname': host } },
      container: { command: ['sh', '-c', WRITE], livenessProbe },
    });
    await waitFor('its first writes', () => workload.exec('ls /data/z'));
  };
  await Promise.all(lab.hosts.map(start));
  await backUp(lab, await sftpRepository(t, await uplinkOf(lab)));
  t.equal(await lab.kubectl('get', 'pods', '-o', 'jsonpath={..restartCount}'), '0 0');
  await lab.kubectl('delete', 'statefulsets', '--all');

  const restore = [SKEIN, 'restore', '-n', 'default', '--as=copy'];
  t.match(await lab.cluster.tryOnHost('node1', restore, DEADLINE_MS), { code: 0 });
  for (const host of lab.hosts) {
    const lead = 'cd /data; echo $(($(wc -c < a) - $(wc -c < z)))';
    const read = () => lab.kubectl('exec', '-n', 'copy', `${host}-0`, '--', 'sh', '-ec', lead);
    t.match(await waitFor('the restored pod', read, DEADLINE_MS), /^[01]\n$/, host);
  }
}
