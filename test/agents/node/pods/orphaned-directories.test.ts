import t from 'tap';
import type { PodServices } from '../../../../agents/node/pods/deps.ts';
import { cleanUpOrphanedPodDirs } from '../../../../agents/node/pods/supervisor/inventory.ts';

t.test('pods: directories that cannot be listed are logged, and end no process', async (t) => {
  const warnings: object[] = [];
  const services = {
    checkpoints: { uids: async () => ['orphan'] },
    volumes: { uids: () => Promise.reject(new Error('EMFILE')) },
    log: { warn: (facts: object) => warnings.push(facts) },
  };
  await cleanUpOrphanedPodDirs(services as unknown as PodServices, () => false);
  t.same(warnings, [{ error: 'EMFILE' }]);
});
