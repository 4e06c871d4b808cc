import t from 'tap';
import { isMetered } from '../../src/membership/metered.ts';
import { workerKey } from '../../src/membership/worker-records.ts';
import type { NodeConfig } from '../../src/settings/settings.ts';
import type { StoreReader } from '../../src/store/types.ts';

t.test("metered: a worker's record answers without a scan of the peers", async (t) => {
  const store = new Map([
    [workerKey('wired'), { object: {} }],
    [workerKey('cellular'), { object: { metered: true } }],
  ]) as unknown as StoreReader;
  const peers = () => {
    throw new Error('the peers were scanned');
  };
  const ask = (node: string) => isMetered({ store, mesh: { peers } }, {} as NodeConfig, node);
  t.strictSame(['wired', 'cellular'].map(ask), [false, true]);
});
