/** `skein rotate` with running pods, and a node that is down meanwhile. */

import { copyFile } from 'node:fs/promises';
import t, { type Test } from 'tap';
import { busyboxImage, readBusybox } from '../../scripts/lib/images.ts';
import { buildImageArchive } from '../../src/lab/image-archive.ts';
import { labKubeconfig } from '../../src/lab/index.ts';
import { type TestCluster, waitFor } from './support/cluster.ts';
import { programFiles } from './support/node-image.ts';
import { idle } from './support/pods.ts';
import { SKEIN } from './support/program.ts';
import { runSuites } from './support/suites.ts';

const IMAGE = 'curl:1';
const WORD = 'before-the-rotation';
const ACCOUNT = '/var/run/secrets/kubernetes.io/serviceaccount';
/** Has a copy of the pod's first token and CA, like a program that reads them only once. */
const FIRST = '/tmp';

const podOn = (nodeName: string) => ({
  apiVersion: 'v1',
  kind: 'Pod',
  metadata: { name: nodeName },
  spec: {
    nodeName,
    terminationGracePeriodSeconds: 0,
    tolerations: [{ operator: 'Exists' }],
    containers: [idle({ image: IMAGE })],
  },
});

async function buildCurlImage(): Promise<Buffer> {
  const base = busyboxImage(IMAGE, await readBusybox());
  const curl = await programFiles({ 'bin/curl': '/usr/bin/curl' });
  return buildImageArchive([{ ...base, files: [...base.files, ...curl] }]);
}

async function keysSuite(t: Test, cluster: TestCluster): Promise<void> {
  const [host = '', other = '', absent = ''] = cluster.hosts;
  const pods = [other, absent];
  const shell = (pod: string, script: string) =>
    cluster.kubectl(['exec', pod, '--', 'sh', '-c', script], { host });
  /** The status of the pod's request to the Service `kubernetes`. Rejects if TLS fails. */
  const statusIn = (pod: string, { ca = ACCOUNT, token = ACCOUNT } = {}) =>
    shell(
      pod,
      `curl -sS -m 10 -o /dev/null -w '%{http_code}' --cacert ${ca}/ca.crt -H "Authorization: Bearer $(cat ${token}/token)" https://$KUBERNETES_SERVICE_HOST/api`,
    );
  const hasNewToken = (pod: string) =>
    waitFor(`a new token in ${pod}`, async () => {
      const [now, first] = (
        await shell(pod, `cat ${ACCOUNT}/token; echo; cat ${FIRST}/token`)
      ).split('\n');
      return now !== first;
    });

  await cluster.load(await buildCurlImage());
  await cluster.kubectl(['create', 'secret', 'generic', 'words', `--from-literal=word=${WORD}`]);
  for (const pod of pods) await waitFor('the pod', () => cluster.apply(JSON.stringify(podOn(pod))));
  await cluster.kubectl(['wait', '--for=condition=Ready', 'pod', ...pods, '--timeout=50s']);
  for (const pod of pods) await shell(pod, `cp ${ACCOUNT}/token ${ACCOUNT}/ca.crt ${FIRST}`);
  const old = `${cluster.kubeconfig}.old`;
  await copyFile(cluster.kubeconfig, old);
  const reach = (phase: string, pending: readonly string[]) =>
    waitFor(`the phase ${phase}`, async () => {
      const { rotation } = await cluster.report(host);
      return rotation?.phase === phase && String(rotation.pending) === String(pending);
    });

  t.test('rotate: in the grace a pod gets a new token, and its old one works', async (t) => {
    await cluster.kill(absent);
    await cluster.onHost(host, [SKEIN, 'rotate', '--no-wait']);
    await reach('reissue', [absent]);
    await hasNewToken(other);
    t.equal(await statusIn(other), '200');
    t.equal(await statusIn(other, { ca: FIRST, token: FIRST }), '200');
  });

  t.test('rotate: afterwards only new credentials work, on a returning node too', async (t) => {
    await cluster.onHost(host, [SKEIN, 'rotate', '--finish', '--no-wait']);
    await labKubeconfig(cluster.name);
    await cluster.startHost(absent);
    await reach('drop', []);
    for (const pod of pods) {
      await hasNewToken(pod);
      t.equal(await statusIn(pod), '200', pod);
      t.equal(
        await statusIn(pod, { ca: FIRST }),
        '200',
        'the first CA file still verifies the API',
      );
      t.equal(await statusIn(pod, { token: FIRST }), '401', 'the first token');
    }
    const get = ['get', 'secret', 'words', '-o', 'jsonpath={.data.word}'];
    for (const host of cluster.hosts) {
      t.equal(atob(await cluster.kubectl(get, { host })), WORD, host);
      const refused = await cluster.tryKubectl([`--kubeconfig=${old}`, ...get], { host });
      t.match(refused, {
        code: 1,
        stderr: /must be logged in|system:anonymous|provide credentials/,
      });
    }
  });
}

await runSuites(t, { name: 'keys' }, { keys: keysSuite });
