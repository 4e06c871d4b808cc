/** Helm and kubectl apply old manifests to a cluster that lists no removed version to others. */

import { execFile } from 'node:child_process';
import { promisify } from 'node:util';
import t from 'tap';
import { stockProgram } from '../../support/stock-program.ts';
import { testdir } from '../../support/testdir.ts';
import { startServer } from '../http/harness.ts';

const DEPLOYMENT = `
apiVersion: extensions/v1beta1
kind: Deployment
metadata: {name: web}
spec: {template: {metadata: {labels: {app: web}}, spec: {containers: [{name: web, image: web}]}}}
`;
const POLICY = `
{{- if .Capabilities.APIVersions.Has "policy/v1beta1" }}
apiVersion: policy/v1beta1
kind: PodSecurityPolicy
metadata: {name: web}
spec:
  privileged: false
  volumes: [configMap, secret]
  hostPorts: [{min: 0, max: {{ .Values.port }} }]
  runAsUser: {rule: MustRunAsNonRoot}
  seLinux: {rule: RunAsAny}
  supplementalGroups: {rule: MustRunAs, ranges: [{min: 1, max: 65535}]}
  fsGroup: {rule: RunAsAny}
{{- end }}
`;
const PATHS = [
  '/apis/apps/v1/namespaces/default/deployments/web',
  '/apis/policy/v1beta1/podsecuritypolicies/web',
] as const;

for (const program of ['helm3', 'helm'] as const) {
  t.test(`${program} installs, upgrades and uninstalls an old chart`, async (t) => {
    const server = await startServer(t, { listsRemovedVersions: () => false });
    await server.createNamespace();
    const chart = testdir(t, {
      'Chart.yaml': '{apiVersion: v1, name: web, version: 1.0.0}',
      templates: { 'deployment.yaml': DEPLOYMENT, 'policy.yaml': POLICY },
    });
    const helm = (...args: string[]) =>
      promisify(execFile)(stockProgram(program), [...server.kubectlBase, ...args], {
        env: server.kubectlEnv,
      });
    const codes = () => Promise.all(PATHS.map(async (path) => (await server.ask(path)).code));

    const { stderr } = await helm('install', 'web', chart, '--set=port=80');
    t.match(stderr, 'a PodSecurityPolicy is stored but not enforced');
    t.strictSame(await codes(), [200, 200]);
    await helm('upgrade', 'web', chart, '--set=port=81');
    t.strictSame((await server.ask(PATHS[1])).body.spec.hostPorts, [{ min: 0, max: 81 }]);
    await helm('uninstall', 'web');
    t.strictSame(await codes(), [404, 404]);
  });
}

t.test('kubectl applies an old manifest', async (t) => {
  const server = await startServer(t, { listsRemovedVersions: () => false });
  await server.createNamespace();
  const applied = await server.kubectl(['apply', '-f', '-'], { stdin: DEPLOYMENT });
  t.match(applied, { code: 0, stdout: 'deployment.extensions/web created' });
});
