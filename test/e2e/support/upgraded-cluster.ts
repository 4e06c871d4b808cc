/** A cluster from the Debian package, and what tests of `skein upgrade` ask of it. */

import { copyFile, writeFile } from 'node:fs/promises';
import type { Test } from 'tap';
import { busyboxImage, readBusybox } from '../../../scripts/lib/images.ts';
import { OUR_LEVELS } from '../../../src/consensus/versions.ts';
import { callControl, controlSocketPath, DEFAULT_DATA_DIR } from '../../../src/control/client.ts';
import type { NodeStatusReport } from '../../../src/control/types.ts';
import type { Upgrade } from '../../../src/features/maintenance/kinds/upgrade.ts';
import { buildImageArchive } from '../../../src/lab/image-archive.ts';
import { waitFor } from './cluster.ts';
import type { DebianHost } from './debian-hosts.ts';
import { NODE_FLAGS, type SignedPackages, startPackagedHosts } from './signed-packages.ts';

type Edits = Parameters<SignedPackages['variant']>[1];

/** Each pod serves, and once told to, asks the Service by its name again and again. */
const WEB = `trap exit TERM; httpd -h /etc; until [ -e /out/go ]; do sleep 1; done
  while :; do wget -qO- http://web/hostname >> /out/answers 2>> /out/failures; sleep 0.1; done`;

const get = <T>(host: DebianHost, path: string): Promise<T> =>
  callControl<T>(controlSocketPath(host.root + DEFAULT_DATA_DIR), { method: 'GET', path });

export const statusOf = (host: DebianHost) => get<NodeStatusReport>(host, '/status');
export const upgradesOf = (host: DebianHost) => get<Upgrade[]>(host, '/upgrades');

/** Starts an odd number of voters, which trust the key of the packages. */
export async function startUpgradedCluster(t: Test, name: string, count: number) {
  const { hosts, packages } = await startPackagedHosts(t, name, count);
  const [first, ...others] = hosts as [DebianHost, ...DebianHost[]];
  await first.run(`skein up ${NODE_FLAGS}`);
  for (const host of others) {
    await host.run(`skein join ${await first.run('skein token create')} ${NODE_FLAGS}`);
  }
  await waitFor('the voters', async () =>
    (await statusOf(first)).members.every(({ role }) => role === 'voter'),
  );
  await waitFor('the kinds', () => upgradesOf(first));
  await writeFile(`${first.root}/srv/key.pub`, packages.publicKey);
  await first.run('skein upgrade keys add /srv/key.pub');
  const onAll = (command: string) => Promise.all(hosts.map((host) => host.run(command)));
  t.afterEach(async (test) => {
    if (!test.passing())
      t.comment((await onAll('journalctl -n 60 -u skein -u skein-upgrade-guard')).join('\n'));
  });
  return {
    hosts,
    first,
    onAll,
    /** Of the running processes. */
    versions: () => Promise.all(hosts.map(async (host) => (await statusOf(host)).version)),
    /** Returns the path of the package on the first host. */
    async offer(version: string, edits?: Edits): Promise<string> {
      const path = `/srv/${version}.deb`;
      await copyFile((await packages.variant(version, edits)).path, first.root + path);
      return path;
    },
  };
}

/** The edits of a package that understands one more feature level. */
export async function withNextLevel(host: DebianHost): Promise<Edits> {
  const { min, max } = OUR_LEVELS;
  const pattern = `min: ?${min}, ?max: ?${max} ?}`;
  const files = await host.run(`cd /; grep -rlE --include='*.js' '${pattern}' usr/lib/skein/lib`);
  const edit = (text: string) => text.replace(new RegExp(pattern), `min:${min},max:${max + 1}}`);
  return Object.fromEntries(files.split('\n').map((file) => [file, edit]));
}

/** Runs a pod of one Service on each host. Returns the check that nothing has disturbed them. */
export async function startLoad(
  hosts: readonly DebianHost[],
  tolerationSeconds: number,
): Promise<(t: Test) => Promise<void>> {
  const [first] = hosts as [DebianHost];
  const onAll = (command: string) => Promise.all(hosts.map((host) => host.run(command)));
  const image = await buildImageArchive([busyboxImage('web:1', await readBusybox())]);
  const container = {
    name: 'web',
    image: 'web:1',
    command: ['sh', '-c', WEB],
    volumeMounts: [{ name: 'out', mountPath: '/out' }],
  };
  const items = hosts.map(({ plan: { name } }) => ({
    apiVersion: 'v1',
    kind: 'Pod',
    metadata: { name, labels: { app: 'web' } },
    spec: {
      nodeName: name,
      containers: [container],
      volumes: [{ name: 'out', hostPath: { path: '/srv' } }],
      tolerations: [{ operator: 'Exists', effect: 'NoExecute', tolerationSeconds }],
    },
  }));
  await writeFile(`${first.root}/srv/image.tar`, image);
  await writeFile(
    `${first.root}/srv/pods.json`,
    JSON.stringify({ apiVersion: 'v1', kind: 'List', items }),
  );
  await first.run('skein image load --all-nodes /srv/image.tar');
  await first.runClient(`kubectl create -f ${first.root}/srv/pods.json
    kubectl create service clusterip web --tcp=80
    kubectl wait --for=condition=Ready --timeout=3m pods --all`);
  const allAnswer = async (): Promise<void> => {
    await onAll(': > /srv/answers; touch /srv/go');
    await waitFor('each pod to reach all', async () =>
      (await onAll('sort -u /srv/answers | wc -l')).every(
        (count) => Number(count) === hosts.length,
      ),
    );
  };
  const containers = () =>
    first.runClient('kubectl get pods -o jsonpath={..containerID}{..deletionTimestamp}');
  await allAnswer();
  await onAll(': > /srv/failures');
  const before = await containers();
  return async (t) => {
    await allAnswer();
    t.equal((await onAll('cat /srv/failures')).join(''), '', 'no request has failed');
    t.equal(await containers(), before, 'the containers are the same');
  };
}
