/** `skein logs` finds the lines of removed containers on a worker that has lost its power since. */

import t from 'tap';
import { TestCluster, waitFor } from './support/cluster.ts';
import { SKEIN } from './support/program.ts';
import { testRuntimes } from './support/runtimes.ts';

const WORKER = 'node2';
const isOnDocker = testRuntimes({}).runtimes?.['all'] !== 'containerd';
const LOG_ROOT = isOnDocker ? '/var/lib/docker' : '/var/log';
const KEPT = `${LOG_ROOT}/skein-logs-${WORKER}`;

const cluster = await TestCluster.start(t, { name: 'logs-kept', nodes: 1, workers: 1 });

const logs = (line: string) => cluster.tryOnHost('node1', [SKEIN, 'logs', ...line.split(' ')]);
const kubectl = (line: string) => cluster.kubectl(line.split(' '), { deadlineMs: 100_000 });
const textsOf = ({ stdout }: { stdout: string }) => stdout.replace(/^\S+ [^/]+\//gm, '');
const onWorker = (line: string) => cluster.onHost(WORKER, ['sh', '-c', line]);
const podSpec = (script: string) => `
      nodeName: ${WORKER}
      terminationGracePeriodSeconds: 10
      initContainers: [{name: init, image: busybox, imagePullPolicy: Never, command: [echo, migrated]}]
      containers: [{name: app, image: busybox, imagePullPolicy: Never, command: [sh, -c, ${JSON.stringify(script)}]}]`;

await t.test(
  'logs: the last lines of a pod that was deleted before its node rebooted',
  async (t) => {
    const script = `trap 'printf "timeout: \\033[2Jbye\\n" >&2; exit 3' TERM; echo serving; sleep 999 & wait`;
    await cluster.apply(`
apiVersion: apps/v1
kind: Deployment
metadata: {name: shop}
spec:
  selector: {matchLabels: {app: shop}}
  template:
    metadata: {labels: {app: shop}}
    spec: ${podSpec(script)}
---
apiVersion: batch/v1
kind: Job
metadata: {name: report}
spec:
  template:
    metadata: {labels: {app: report}}
    spec: ${podSpec('echo reported')}
      restartPolicy: Never`);
    await kubectl('wait job/report --for=condition=Complete --timeout=90s');
    await waitFor('the shop', async () => (await logs('deploy/shop')).stdout.includes('serving'));
    await kubectl('delete deployment/shop job/report');
    await waitFor('the end of the pods', async () => (await kubectl('get pods -o=name')) === '');
    await waitFor('the removals', async () => (await cluster.containers(WORKER)).length === 0);
    await cluster.kill(WORKER, true);
    t.match(await logs('deploy/shop'), {
      code: 2,
      stderr: `because of ${WORKER}: it does not answer`,
    });

    await cluster.startHost(WORKER);
    const all = await waitFor('the worker', async () => {
      const answer = await logs('deployment/shop');
      return answer.code === 0 && answer;
    });
    t.equal(textsOf(all), 'init migrated\napp serving\napp timeout: \\u001b[2Jbye\n');
    const found = await logs('deployment/shop --since 12h --grep ^timeout -o json');
    t.match(JSON.parse(`${found.stdout.split('\n')[0]}`), { node: WORKER, stream: 'stderr' });
    t.match(found, { code: 0, stderr: /Lines before .* may be missing/ }, 'the worker is younger');
    t.equal(textsOf(await logs('-l app=report --tail 1')), 'app reported\n');
    t.match(await logs('deployment/shpo'), {
      code: 1,
      stderr: /No node has logs of deployment\/shpo/,
    });
  },
);

await t.test(
  "logs: the kept files are compressed, root's alone, and go with a reset",
  async (t) => {
    const files = () => onWorker(`find ${KEPT} -type f -printf '%m %f\\n' | sort -u`);
    await waitFor('gzip', async () => (await files()) === '600 0.log.gz\n600 record.json\n');
    t.match(await onWorker(`cat ${KEPT}/*/record.json`), /"namespaceUid"/);
    const onTheWorker = await cluster.tryOnHost(WORKER, [SKEIN, 'logs']);
    t.match(onTheWorker, { code: 1, stderr: 'run this command on a replica' });
    await cluster.kill(WORKER);
    await cluster.onHost(WORKER, [SKEIN, 'uninstall', '--yes', '--keep-data']);
    t.match(await files(), /0\.log\.gz/, 'they are among the data that --keep-data keeps');
    await cluster.onHost(WORKER, [SKEIN, 'reset', '--yes']);
    t.notMatch(await onWorker(`ls ${LOG_ROOT}`), 'skein-logs');
  },
);
