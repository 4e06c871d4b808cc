/**
 * Measures the resident memory that objects of several sizes and kinds add to a replica, beside the
 * estimate from which the store's quota is derived (src/store/footprint.ts). Each row uses a fresh
 * replica with simulated pods. The replica inherits Node's flags and the allocator's variables, so
 * `MALLOC_MMAP_THRESHOLD_=16384 node --optimize-for-size` gives the settings of a machine with at
 * most 1 GiB.
 */

import { mkdtemp, readFile, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setTimeout as pause } from 'node:timers/promises';
import { parse } from 'yaml';
import { dataPaths } from '../../../src/data-directory/data-dir.ts';
import { LOOPBACK } from '../../../src/sandbox/front.ts';
import { PORTS_PER_REPLICA, planReplica, type ReplicaPlan } from '../../../src/sandbox/plan.ts';
import { findFreePorts } from '../../../src/sandbox/ports.ts';
import { launchReplica } from '../../../src/sandbox/replica-process.ts';
import { addAmounts, footprintOf } from '../../../src/store/footprint.ts';
import { launcherRuntime } from '../../lib/launcher.ts';
import { ApiClient } from '../common/api-client.ts';

type Sample = {
  readonly path: string;
  /**
   * How many objects to create. A third are created before the first reading, to warm up the code
   * and the caches.
   */
  readonly count: number;
  readonly fields: (name: string) => object;
};

const CORE = '/api/v1/namespaces/default';
const POD_SPEC = { containers: [{ name: 'main', image: 'registry.example.org/web:1.2.3' }] };
const WRITERS = 8;
/** The time for the controllers to finish their work on the newest objects. */
const SETTLE_MS = 10_000;

const configMaps = (count: number, bytes: number): Sample => ({
  path: `${CORE}/configmaps`,
  count,
  fields: () => ({ data: { text: 'x'.repeat(bytes) } }),
});

const SAMPLES: Record<string, Sample> = {
  tiny: configMaps(45_000, 10),
  medium: configMaps(18_000, 4_000),
  // Just above the mmap threshold of a small machine, from which each buffer takes whole pages.
  mapped: configMaps(6_000, 16_400),
  large: configMaps(600, 500_000),
  pods: { path: `${CORE}/pods`, count: 12_000, fields: () => ({ spec: POD_SPEC }) },
  deployments: {
    path: '/apis/apps/v1/namespaces/default/deployments',
    count: 4_500,
    fields: (app) => ({
      spec: {
        replicas: 0,
        selector: { matchLabels: { app } },
        template: { metadata: { labels: { app } }, spec: POD_SPEC },
      },
    }),
  },
};

Object.assign(process.env, (await launcherRuntime()).env);
const named = process.argv.slice(2);
for (const [name, sample] of Object.entries(SAMPLES)) {
  if (named.length > 0 && !named.includes(name)) continue;
  const directory = await mkdtemp(join(tmpdir(), 'skein-footprint-'));
  const plan = planReplica(directory, 1, await findFreePorts(PORTS_PER_REPLICA));
  const replica = launchReplica(plan, process.stderr);
  try {
    await replica.start({});
    console.log(`${name}: ${await measure(await connect(plan), sample)}`);
  } finally {
    await replica.kill();
    await rm(directory, { recursive: true });
  }
}

async function connect({ dataDir, apiPort }: ReplicaPlan): Promise<ApiClient> {
  const { clusters, users } = parse(await readFile(dataPaths(dataDir).adminKubeconfig, 'utf8'));
  const decode = (text: string) => Buffer.from(text, 'base64').toString();
  const client = new ApiClient({
    host: LOOPBACK,
    port: apiPort,
    ca: decode(clusters[0].cluster['certificate-authority-data']),
    cert: decode(users[0].user['client-certificate-data']),
    key: decode(users[0].user['client-key-data']),
  });
  await client.pollUntil(`${CORE}/serviceaccounts/default`, 'default');
  return client;
}

async function measure(client: ApiClient, { path, count, fields }: Sample): Promise<string> {
  let created = 0;
  const fill = async (total: number) => {
    const write = async () => {
      while (created < total) {
        const name = `sample-${created++}`;
        await client.send('POST', path, { metadata: { name }, ...fields(name) });
      }
    };
    await Promise.all(Array.from({ length: WRITERS }, write));
    await pause(SETTLE_MS);
    const page = await client.send('GET', '/metrics');
    const read = (name: string) => Number(new RegExp(`^${name} (.*)`, 'm').exec(page)?.[1]);
    const [bytes, objects] = [read('skein_store_bytes'), read('skein_store_objects')];
    const pods = path.endsWith('/pods') ? created : 0;
    return { bytes, objects, pods, resident: read('process_resident_memory_bytes') };
  };
  const before = await fill(count / 3);
  const after = await fill(count);
  client.close();
  const added = addAmounts(after, before, -1);
  const each = (bytes: number) => `${Math.round(bytes / added.objects)} bytes`;
  const resident = after.resident - before.resident;
  const ratio = (resident / added.bytes).toFixed(1);
  return `${each(added.bytes)} stored, ${each(resident)} resident (${ratio} x), ${each(footprintOf(added))} estimated`;
}
