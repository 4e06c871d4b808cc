/** `scripts/bench failover`: how long each fault affects a client, compared with its limit. */

import { ApiClient } from '../../../src/lab/chaos/api-client.ts';
import { LabCluster } from '../../../src/lab/cluster.ts';
import { startBenchLab } from '../common/lab.ts';
import { stallRow } from '../common/limits.ts';
import type { Row } from '../common/report.ts';
import { benchAddresses } from './addresses.ts';
import { benchDefinitions } from './definitions.ts';
import { benchRemoval } from './removal.ts';
import type { FailoverPart } from './scene.ts';
import { benchDisksAndClocks, benchHostsAndLinks } from './writes.ts';

/**
 * The parts by their name on the command line. Each has its own lab, and is saved as
 * `Fail-over: <name>`.
 */
export const FAILOVER_PARTS: Readonly<Record<string, FailoverPart>> = {
  hosts: benchHostsAndLinks,
  disks: benchDisksAndClocks,
  definitions: benchDefinitions,
  addresses: benchAddresses,
  removal: benchRemoval,
};

/** Runs one part on three nodes, and adds the longest stall of their event loops. */
export async function benchFailover(part: FailoverPart, quick: boolean): Promise<Row[]> {
  await using cleanup = new AsyncDisposableStack();
  const lab = await startBenchLab('benchfail', 3, { faults: part === benchDisksAndClocks });
  cleanup.defer(() => lab.end());
  const client = await ApiClient.fromKubeconfig(lab.kubeconfig);
  cleanup.defer(() => client.close());
  const rows: Row[] = [];
  for await (const row of part({ cluster: await LabCluster.open(lab.name), client, quick })) {
    console.log(`${row.what}: ${row.measured}`);
    rows.push(row);
  }
  return [...rows, await stallRow(lab.name, 'meanwhile')];
}
