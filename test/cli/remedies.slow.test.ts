/** What commands say when they run on a worker, or when a node is stopped. */

import { execFile } from 'node:child_process';
import { mkdtemp, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import t, { type Test } from 'tap';
import { type ControlRoutes, ControlUpload, serveControl } from '../../src/control/server.ts';
import { ClusterKey } from '../../src/encryption/cluster-key.ts';
import { SkeinError } from '../../src/lib/errors.ts';
import { silentLogger } from '../../src/lib/logger.ts';

const MAIN = new URL('../../src/cli/main.ts', import.meta.url).pathname;

/** Makes a data directory whose socket serves `routes`, and a function that runs commands on it. */
async function nodeWith(t: Test, routes: ControlRoutes) {
  const directory = await mkdtemp(`${tmpdir()}/skein-cli-`);
  const server = await serveControl(`${directory}/skein.sock`, routes, silentLogger);
  t.teardown(async () => {
    await server.close();
    await rm(directory, { recursive: true });
  });
  const skein = (line: string) =>
    new Promise<{ code: unknown; stderr: string }>((resolve) => {
      const args = [MAIN, ...line.split(' '), '--data-dir', directory];
      execFile(process.execPath, args, (error, _stdout, stderr) =>
        resolve({ code: error?.code ?? 0, stderr }),
      );
    });
  return { directory, skein };
}

t.test('cli: on a worker, commands that need kubectl name the replicas', async (t) => {
  const { directory, skein } = await nodeWith(t, {});
  const file = {
    role: 'worker',
    clusterId: 'c',
    clusterCidr: '10.244.0.0/16',
    serviceCidr: '10.96.0.0/16',
    node: 'edge',
    peer: 'p',
    localKey: ClusterKey.generate().toText(),
    members: [{ node: 'n2' }, { node: 'n1' }],
  };
  await writeFile(`${directory}/cluster.json`, JSON.stringify(file));
  for (const line of ['logs ds/talk', 'fleet status', 'why --site north']) {
    const stderr =
      /edge is a worker, .* run this command on a replica: n1, n2; or give --kubeconfig\n$/;
    t.match(await skein(line), { code: 1, stderr }, line);
  }
  t.match(await skein('import --kubeconfig /dev/null'), {
    code: 1,
    stderr: /on a replica: n1, n2; or give --to-kubeconfig\n$/,
  });
});

t.test('cli: image commands say what is left to do for a stopped node', async (t) => {
  const { directory, skein } = await nodeWith(t, {
    'POST /images': new ControlUpload(async (body) => {
      await Array.fromAsync(body);
      return { names: ['app:1', 'db:1'] };
    }),
    'GET /images': () => ({ nodes: ['n1', 'n3'].map((node) => ({ node, images: [] })) }),
    'POST /images/spread': ({ node }) => {
      if (node === 'n3') throw new SkeinError('peer-unreachable', 'refused');
      return {};
    },
    'POST /images/remove': () => ({ nodes: [{ node: 'n3', error: 'refused' }] }),
  });
  await writeFile(`${directory}/archive`, 'x');
  t.match(await skein(`image load ${directory}/archive --all-nodes`), {
    code: 1,
    stderr: /not all images were copied to n3; run this again later\. Until then, /,
  });
  t.match(await skein('image remove app:1'), {
    code: 1,
    stderr: /n3 may still have app:1 \(refused\); run this again when n3 works\n$/,
  });
});
