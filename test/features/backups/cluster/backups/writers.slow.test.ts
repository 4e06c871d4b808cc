import { randomBytes } from 'node:crypto';
import { readdirSync } from 'node:fs';
import { writeFile } from 'node:fs/promises';
import t from 'tap';
import { resticOf, sftpRepository } from '../../../../support/repositories.ts';
import { until } from '../../../../support/until.ts';
import { Site } from './site.ts';

const DEADLINE_MS = 400_000;
t.setTimeout(0);

t.test(
  'backups: replicas share the uploads to a server, and survive a killed restic',
  { timeout: DEADLINE_MS },
  async (t) => {
    const server = await sftpRepository(t);
    const site = await Site.start(t);
    const { client } = site.cluster;
    const secretRef = { namespace: 'default', name: 'server' };
    await client.create('Secret', { metadata: secretRef, stringData: server.credentials });
    await site.claim('far', 'w', 'far data');
    const directory = await site.claim('near', 'b', 'near data');
    await site.schedule({ repository: { url: server.url, secretRef }, retention: { last: 1 } });
    const writers = (await site.finished())?.steps.map(({ action, node }) => `${action} ${node}`);
    t.same(writers, ['Open a', 'State a', 'Volume a', 'Volume b', 'Index a', 'Prune a']);

    site.down.add('a');
    const body = { status: { conditions: [{ type: 'Ready', status: 'Unknown' }] } };
    await client.patch('Node', { name: 'a' }, { type: 'merge', body }, { subresource: 'status' });
    const content = randomBytes(4_000_000).toString('base64');
    await writeFile(`${directory}/file`, content);
    const limit = (bytesPerSecond: string | null) =>
      client.patch(
        'backupschedules.skein.io',
        { name: 'nightly' },
        { type: 'merge', body: { spec: { bytesPerSecond } } },
      );
    // At this rate the upload would take longer than the test may.
    await limit('8Ki');
    const locks = () =>
      readdirSync(`${new URL(server.url).pathname}/locks`).filter((name) => name.length === 64);
    const isUploading = () =>
      JSON.stringify(site.orders.at(-1)).includes('"claim":"default/near"') && locks().length > 0;
    const second = site.run('second');
    await until(isUploading, 'the upload has begun', { deadlineMs: DEADLINE_MS, pollMs: 50 });
    await limit(null);
    await site.restart(t, 'b');
    t.ok(locks().length > 0, 'the killed restic has left its lock');

    const { steps = [] } = (await second) ?? {};
    t.same(new Set(steps.map(({ state, node }) => `${state} ${node}`)), new Set(['Succeeded b']));
    t.same(locks(), []);
    const restic = await resticOf(t, server);
    t.ok((await restic.read(steps[3]?.saved?.snapshot ?? '', 'file')) === content);
    t.equal((await restic.snapshots([])).length, 4, 'the first run is pruned');
  },
);
