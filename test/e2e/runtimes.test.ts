/** A node goes from runc to crun by the steps of `skein doctor`, and back, under a running pod. */

import type { V1Pod } from '@kubernetes/client-node';
import t from 'tap';
import { labStatus } from '../../src/lab/index.ts';
import { loadLab } from '../../src/lab/state.ts';
import { DEBIAN_TESTING } from '../support/dockerd.ts';
import { TestCluster, waitFor } from './support/cluster.ts';
import { SKEIN } from './support/program.ts';

type Finding = { check: string; level: string; detail: string; advice?: string; remedy?: string };

const HOST = 'node1';
/** Says that it is crun, and starts nothing. */
const BROKEN = '/var/broken';
const BROKEN_CRUN = `#!/bin/sh
[ "$2" != --version ] || exec echo crun version 1.99
echo 'out of order' >&2; exit 1`;

const dockerds = { [HOST]: `${DEBIAN_TESTING}/dockerd` };
const cluster = await TestCluster.start(t, {
  name: 'runtimes',
  nodes: 1,
  ociRuntime: 'runc',
  dockerds,
});
const shell = async (script: string, ...args: string[]) =>
  (await cluster.onHost(HOST, ['sh', '-ec', script, 'sh', ...args])).trim();
await shell(`mkdir ${BROKEN}; echo "$1" >${BROKEN}/crun; chmod +x ${BROKEN}/crun`, BROKEN_CRUN);

/** Runs doctor with the crun of `folder`. */
async function doctor(folder: string) {
  const command = ['sh', '-c', `PATH=${folder}:$PATH exec "$0" doctor -o json`, SKEIN];
  const { code, stdout } = await cluster.tryOnHost(HOST, command);
  const { findings } = JSON.parse(stdout) as { findings: Finding[] };
  return { code, ...findings.find(({ check }) => check === 'runtime') };
}

/** As `systemctl reload docker` after an edit of daemon.json. */
async function configureDocker(settings: string, runtime: string): Promise<void> {
  await shell('echo "{$1}" >/etc/docker/daemon.json', settings);
  const { state } = await loadLab(cluster.name);
  process.kill(state.hosts[HOST]?.dockerd?.pid ?? Number.NaN, 'SIGHUP');
  const isDefault = async () => (await shell('docker info -f {{.DefaultRuntime}}')) === runtime;
  await waitFor(`${runtime} to be the default`, isDefault);
}

/** Kills the pod's container. Returns the runtime and the shim of the one that replaces it. */
async function restartContainer(): Promise<string[]> {
  const before = await runningContainer();
  await shell(`docker kill ${before}`);
  const id = await waitFor('the next container', async () => {
    const now = await runningContainer();
    return now !== before && now;
  });
  t.equal(await cluster.kubectl(['exec', 'web', '--', 'echo', '-n', 'hello']), 'hello');
  return runtimeAndShimOf(id);
}

function runningContainer(): Promise<string> {
  return waitFor('a running container', async () => {
    const [status] = (await cluster.get<V1Pod>('pod', 'web')).status?.containerStatuses ?? [];
    return status?.state?.running && status.containerID?.replace('docker://', '');
  });
}

async function runtimeAndShimOf(id: string): Promise<string[]> {
  const inspect = (field: string) => `docker inspect -f {{${field}}} ${id}`;
  const shim = `cut -d' ' -f4 /proc/$(${inspect('.State.Pid')})/stat`;
  return (await shell(`${inspect('.HostConfig.Runtime')}; ${shim}`)).split('\n');
}

await cluster.kubectl([
  ...['run', 'web', '--image=busybox', '--image-pull-policy=IfNotPresent', '--', 'sleep', '1000'],
]);
const first = await runningContainer();
const [, shim] = await runtimeAndShimOf(first);
let steps = '';

await t.test('runtimes: doctor advises crun only if that crun runs a container', async (t) => {
  t.strictSame((await labStatus(cluster.name)).ociRuntimes, { [HOST]: { name: 'runc' } });
  const refused = await doctor(BROKEN);
  t.match(refused, { code: 0, level: 'ok', detail: /crun 1.99 is no alternative: out of order/ });
  t.equal(refused.advice, undefined);
  const advised = await doctor(DEBIAN_TESTING);
  t.match(advised, { code: 0, level: 'ok', advice: /systemctl reload docker/ });
  steps = /^"default-runtime".*/m.exec(advised.advice ?? '')?.[0] ?? '';
  const left = 'docker ps -aqf name=skein-trial; ls /etc/docker; find /run -name "skein-crun-*"';
  t.equal(await shell(left), '', 'doctor has left nothing, and has written no daemon.json');
});

await t.test('runtimes: after these steps a pod runs on, and its shim serves crun', async (t) => {
  await configureDocker(steps, 'crun');
  t.match(await doctor(BROKEN), { code: 0, level: 'ok', detail: /^crun [\d.]+ starts containers/ });
  t.equal(await runningContainer(), first);
  t.strictSame(await restartContainer(), ['crun', shim]);
});

await t.test(
  'runtimes: doctor reports a default that starts nothing, and its remedy works',
  async (t) => {
    const runtimes = {
      crun: { path: `${DEBIAN_TESTING}/crun` },
      broken: { path: `${BROKEN}/crun` },
    };
    const known = `"runtimes": ${JSON.stringify(runtimes)}`;
    await configureDocker(`"default-runtime": "broken", ${known}`, 'broken');
    const found = await doctor(DEBIAN_TESTING);
    t.match(found, { code: 1, level: 'error', detail: /runtime broken cannot run containers/ });
    await configureDocker(
      `${/"default-runtime": "\w+"/.exec(found.remedy ?? '')}, ${known}`,
      'runc',
    );
    t.strictSame(await restartContainer(), ['runc', shim]);
    await cluster.kubectl(['delete', 'pod', 'web', '--grace-period=1']);
    await waitFor(
      'the shim to end',
      async () => (await shell(`ls /proc | grep -x ${shim} || :`)) === '',
    );
  },
);
