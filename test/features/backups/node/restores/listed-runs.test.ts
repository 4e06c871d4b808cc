import t from 'tap';
import { Reader } from '../../../../../src/features/backups/node/restores/reader.ts';
import { chooseRun } from '../../../../../src/features/backups/restic/choose-run.ts';
import { tagsOf } from '../../../../../src/features/backups/restic/layout.ts';
import { Restic } from '../../../../../src/features/backups/restic/restic.ts';
import { scratch } from '../../../../support/data-dir.ts';

t.test('restores: a run with known damage is partial, and is taken only by name', async (t) => {
  const snapshots = ['old', 'new'].map((run, hour) => ({
    id: `index-of-${run}`,
    time: `2026-03-01T0${hour}:00:00Z`,
    tags: [...tagsOf({ site: 'here', schedule: 'nightly', run }, 'index'), 'complete'],
  }));
  t.capture(Restic.prototype, 'inventory', async () => ({ snapshots, unreadable: [] }));
  const schedule = {
    metadata: {},
    spec: { repository: { url: '/backups' } },
    status: { damagedRuns: ['index-of-new'] },
  };
  const client = {
    list: async () => ({ items: [schedule] }),
    get: async () => ({ data: { RESTIC_PASSWORD: btoa('a long enough password') } }),
  };
  const reader = new Reader({ client } as never, await scratch(t));
  const runs = await reader.runs({}, new AbortController().signal);
  t.equal(chooseRun(runs, {}).run, 'old');
  t.has(chooseRun(runs, { run: 'new' }), { isComplete: false });
});
