/** A Deployment that answers through DNS, a Service and an Ingress. */

import type { V1PodList } from '@kubernetes/client-node';
import type { Test } from 'tap';
import { runCommand } from '../../../src/lib/linux/command.ts';
import { isReady, script } from '../../e2e/support/pods.ts';
import { RUNTIMES } from '../support/runtimes.ts';
import { eventually, type Server } from '../support/server.ts';
import { startPod } from './pods.ts';

const deployment = (name: string): string => `
apiVersion: apps/v1
kind: Deployment
metadata: { name: ${name} }
spec:
  selector: { matchLabels: { app: ${name} } }
  template:
    metadata: { labels: { app: ${name} } }
    spec: { containers: [{ name: main, image: 'skein-demo:1' }] }
`;

const APPLICATION = `${deployment('web')}---${deployment('client')}---
apiVersion: v1
kind: Service
metadata: { name: web }
spec: { selector: { app: web }, ports: [{ port: 80, targetPort: 8080 }] }
---
apiVersion: networking.k8s.io/v1
kind: Ingress
metadata: { name: web }
spec:
  rules:
    - host: shop.example.com
      http:
        paths:
          - { path: /, pathType: Prefix, backend: { service: { name: web, port: { number: 80 } } } }
`;

export async function application(t: Test, server: Server): Promise<void> {
  await deploy(t, server);
  const profile = await server.inPod('deployment/web', 'cat /proc/1/attr/current');
  t.equal(
    profile,
    `${RUNTIMES[server.runtimeName].profile} (enforce)`,
    'AppArmor confines the pod',
  );
  const containers = [script('echo out; echo err >&2; exec sleep 10000')];
  await startPod(t, server, { name: 'talker', containers });
  const lines = await eventually('two lines in the log', async () => {
    const found = (await server.kubectl(['logs', 'talker'])).trim().split('\n');
    return found.length > 1 && found;
  });
  t.strictSame(lines.sort(), ['err', 'out'], 'kubectl logs has both streams');
}

/** Creates the application unless it exists, and checks it as `checkAnswers` does. */
export async function deploy(t: Test, server: Server): Promise<void> {
  await eventually('the service account', () => server.get('serviceaccount', 'default'));
  await server.apply(APPLICATION);
  await checkAnswers(t, server);
}

/** Waits for answers from another pod and from outside; both must be those of the Ready pod. */
export async function checkAnswers(t: Test, server: Server): Promise<void> {
  const inside = await eventually('the Service to answer by its name', async () =>
    server.inPod(await readyPod(server, 'client'), 'timeout 20 wget -qO- http://web'),
  );
  const request = ['-sSf', '--noproxy', '*', '-m20', '-HHost: shop.example.com'];
  const outside = await eventually('the Ingress to answer', () =>
    runCommand('curl', [...request, `http://${server.guest.plan.address}/`]),
  );
  const pod = await eventually('a Ready pod of web', () => readyPod(server, 'web'));
  t.equal(inside, `a flock in flight, seen from ${pod}`, 'DNS and the Service lead to the pod');
  t.equal(outside.trim(), inside, 'the Ingress leads to the pod');
}

async function readyPod(server: Server, app: string): Promise<string> {
  const list = await server.kubectl(['get', 'pods', `--selector=app=${app}`, '--output=json']);
  const { items } = JSON.parse(list) as V1PodList;
  const name = items.find(isReady)?.metadata?.name;
  if (name === undefined) throw new Error(JSON.stringify(items.map(({ status }) => status)));
  return name;
}
