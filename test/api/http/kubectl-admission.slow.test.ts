/** Limits, quotas and pod security as people meet them: through stock kubectl. */

import t, { type Test } from 'tap';
import { type Harness, startServer } from './harness.ts';

async function started(t: Test) {
  const server = await startServer(t);
  await server.createNamespace();
  const run = async (line: string, ...more: readonly string[]) => {
    const { stdout, stderr } = await server.kubectl([...line.split(' '), ...more]);
    return `${stdout}${stderr}`;
  };
  return { server, run };
}

/** Stands in for the quota controller on a new quota. */
async function count(server: Harness, name: string): Promise<void> {
  const path = `/api/v1/namespaces/default/resourcequotas/${name}`;
  const quota = (await server.ask(path)).body;
  const { hard } = quota.spec;
  const used = Object.fromEntries(Object.keys(hard).map((bound) => [bound, '0']));
  const body = { ...quota, status: { hard, used } };
  await server.ask(`${path}/status`, { method: 'PUT', body });
}

t.test('kubectl: a quota is created, described and enforced', async (t) => {
  const { server, run } = await started(t);
  await run('create quota team --hard=pods=1,count/deployments.apps=1');
  await count(server, 'team');
  t.match(await run('run a --image=x --restart=Never'), /pod\/a created/);
  t.match(await run('describe quota team'), /pods +1 +1/);
  t.match(
    await run('run b --image=x --restart=Never'),
    'Error from server (Forbidden): pods "b" is forbidden: exceeded quota: team, requested: pods=1, used: pods=1, limited: pods=1',
  );
  t.match(await run('create deployment d --image=x'), /deployment.apps\/d created/);
  t.match(
    await run('create deployment e --image=x'),
    /exceeded quota: team, requested: count\/deployments.apps=1/,
  );
});

t.test('kubectl: a limit range is described, and enforced for pods', async (t) => {
  const { server, run } = await started(t);
  const limits = [{ type: 'Container', max: { cpu: '800m' }, default: { cpu: '500m' } }];
  const range = { metadata: { name: 'l' }, spec: { limits } };
  await server.create('/api/v1/namespaces/default/limitranges', range);
  t.match(await run('describe limits l'), /Container +cpu +- +800m +500m +500m/);
  const resources = { limits: { cpu: '2' } };
  const spec = { containers: [{ name: 'big', image: 'x', resources }] };
  t.match(
    await run('run big --image=x --restart=Never --overrides', JSON.stringify({ spec })),
    /pods "big" is forbidden: maximum cpu usage per Container is 800m, but limit is 2/,
  );
});

t.test('kubectl: gets pod security warnings for workloads', async (t) => {
  const { run } = await started(t);
  const label = 'pod-security.kubernetes.io/enforce';
  await run(`label namespace default ${label}=restricted`);
  t.match(
    await run('create deployment web --image=x'),
    /Warning: would violate PodSecurity "restricted:latest": allowPrivilegeEscalation != false/,
  );
  t.match(await run('run bare --image=x'), /violates PodSecurity "restricted:latest"/);
  t.match(
    await run(`label namespace default --overwrite ${label}=strict`),
    /must be one of privileged, baseline, restricted/,
  );
});
