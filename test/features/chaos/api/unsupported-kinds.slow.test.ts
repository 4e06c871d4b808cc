/** What kubectl says of a kind that Chaos Mesh has and Skein lacks. */

import t from 'tap';
import { preinstalled } from '../cluster/definitions/install.ts';
import { DEFINITIONS, KILL, startChaosApi } from './support.ts';

const { api, grant } = await startChaosApi(t);
const stdin = JSON.stringify({
  apiVersion: 'chaos-mesh.org/v1alpha1',
  kind: 'JVMChaos',
  metadata: { name: 'gc' },
  spec: KILL,
});
const kubectl = (line: string) => api.kubectl(['-n', 'shop', ...line.split(' ')], { stdin });

t.test('chaos: kubectl names a kind that Skein lacks, and does not list it', async (t) => {
  await grant(
    'ada',
    [{ apiGroups: ['chaos-mesh.org'], resources: ['podchaos'], verbs: ['*'] }],
    'shop',
  );
  for (const line of [
    'apply -f -',
    'apply --server-side -f -',
    'create -f -',
    'apply --as=ada -f -',
    'get jvmchaos',
  ]) {
    t.match(await kubectl(line), { code: 1, stderr: /Skein does not carry out JVMChaos/ }, line);
  }
  for (const kind of ['PhysicalMachine', 'RemoteCluster']) {
    const answer = await api.kubectl(['apply', '-f', '-'], {
      stdin: stdin.replace('JVMChaos', kind),
    });
    t.match(answer, { code: 1, stderr: `Skein does not support ${kind}` });
  }
  const { stdout } = await kubectl('api-resources --api-group=chaos-mesh.org');
  t.match(stdout, 'PodChaos');
  t.notMatch(stdout, 'JVMChaos');
  const headers = { accept: 'application/com.github.proto-openapi.spec.v3.v1.0+protobuf' };
  t.equal((await api.ask('/openapi/v3/apis/chaos-mesh.org/v1alpha1', { headers })).code, 200);
  t.equal((await kubectl('get chaos')).code, 0);
});

t.test("chaos: with Chaos Mesh's definition the kind is served, and authorized", async (t) => {
  const spec = {
    ...preinstalled('PodChaos').spec,
    names: { kind: 'JVMChaos', plural: 'jvmchaos' },
  };
  await api.create(DEFINITIONS, { metadata: { name: 'jvmchaos.chaos-mesh.org' }, spec });
  t.match(await kubectl('apply -f -'), { code: 0, stdout: /created/ });
  t.match(await kubectl('get jvmchaos --as=ada'), { code: 1, stderr: /Forbidden/ });
});
