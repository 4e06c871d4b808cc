/** The stock kubectl and the `skein` command at a site, through its hub. */

import { execFile, spawn } from 'node:child_process';
import { randomBytes } from 'node:crypto';
import { once } from 'node:events';
import { readFile, stat, writeFile } from 'node:fs/promises';
import { connect } from 'node:net';
import { join } from 'node:path';
import { text } from 'node:stream/consumers';
import t, { type Test } from 'tap';
import { HUBS } from '../../../../../src/features/fleet/kinds/hub.ts';
import { type KubectlOptions, startServer } from '../../../../api/http/harness.ts';
import { until } from '../../../../support/until.ts';
import { NORTH, startNorth } from './support.ts';

const MAIN = join(import.meta.dirname, '../../../../../src/cli/main.ts');
const SPDY = {
  KUBECTL_REMOTE_COMMAND_WEBSOCKETS: 'false',
  KUBECTL_PORT_FORWARD_WEBSOCKETS: 'false',
};

t.setTimeout(0);
const { site, client, link, containers, openSite, serve } = await startNorth(t);
const hub = await startServer(t, { openSite });
await serve(hub);
const [, kubeconfig = ''] = hub.kubectlBase;

const kubectl = (line: string, more?: KubectlOptions) =>
  hub.kubectl(['--context=north', ...line.split(' ')], more);

/** Resolves with all that the command prints. */
const skein = (line: string, { kubectlBase, kubectlEnv: env } = hub) =>
  new Promise<string>((resolve) => {
    const args = [MAIN, ...line.split(' '), ...kubectlBase];
    execFile(process.execPath, args, { env }, (_, stdout, stderr) => resolve(stdout + stderr));
  });

function running(t: Test, line: string, env = {}) {
  const args = [...hub.kubectlBase, '--context=north', ...line.split(' ')];
  const child = spawn('kubectl', args, { env: { ...hub.kubectlEnv, ...env } });
  const ended = once(child, 'close');
  t.teardown(() => child.kill() && ended);
  let output = '';
  child.stdout.on('data', (data) => {
    output += data;
  });
  const prints = (wanted: RegExp) =>
    until(() => wanted.test(output), `${wanted}`).then(() => wanted.exec(output));
  return { child, ended, prints };
}

await t.test('fleet kubeconfig: adds contexts, and replaces none of another cluster', async (t) => {
  t.match(await skein('fleet kubeconfig'), 'Wrote 1 context');
  t.equal((await stat(kubeconfig)).mode & 0o777, 0o600);
  const written = await readFile(kubeconfig, 'utf8');
  t.match(await skein('fleet kubeconfig north'), 'Wrote 1 context');
  t.match(await skein('fleet kubeconfig south skein'), /named skein; .*--prefix/);
  t.match(await skein('fleet kubeconfig ../x'), 'not the name of a site');
  t.match(await skein('fleet kubeconfig -l a=b'), 'no site with a=b');
  t.match(await skein('fleet kubeconfig --context north'), "is a site's");
  t.equal(await readFile(kubeconfig, 'utf8'), written);
});

await t.test("fleet kubeconfig: hides no context of another file or hub's site", async (t) => {
  const written = await readFile(kubeconfig, 'utf8');
  const second = `${kubeconfig}-second`;
  const server = 'https://127.0.0.1:1';
  const clusters = [
    { name: 'office', cluster: { server } },
    { name: 'west', cluster: { server, 'tls-server-name': 'west.sites.skein.internal' } },
  ];
  await writeFile(second, JSON.stringify({ clusters }));
  const kubectlEnv = { ...hub.kubectlEnv, KUBECONFIG: `${kubeconfig}:${second}-absent:${second}` };
  for (const { name } of clusters) {
    const said = await skein(`fleet kubeconfig ${name}`, { ...hub, kubectlBase: [], kubectlEnv });
    t.match(said, `${second} has another context or cluster named ${name}`);
  }
  t.equal(await readFile(kubeconfig, 'utf8'), written);
});

await t.test('access: kubectl discovers, applies, watches and reads logs', async (t) => {
  t.match((await kubectl('auth whoami')).stdout, /Username +hub:admin/);
  for (const output of ['plaintext', 'plaintext', 'plaintext-openapiv2']) {
    t.match(await kubectl(`explain hub.spec.access --output=${output}`), { stdout: /enabled/ });
  }
  const watch = running(t, 'get configmaps --watch');
  const stdin = 'apiVersion: v1\nkind: ConfigMap\nmetadata: {name: prices}\n';
  t.match(await kubectl('apply -f -', { stdin }), { stdout: /created/, stderr: /^$/ });
  await watch.prints(/prices/);
  t.equal((await site.ask('/api/v1/namespaces/default/configmaps/prices')).code, 200);
  t.equal((await kubectl('logs -f till')).stdout, 'log of app\nsecond line\n');
  t.match((await kubectl('get --raw /api/v1/pods')).stdout, '"till"', '--raw stays at the site');
  const tooLarge = { stdin: 'x'.repeat(20e6) };
  t.match(await kubectl('create --raw /api/v1/namespaces -f -', tooLarge), { stderr: /TooLarge/ });
});

for (const [transport, env] of Object.entries({ WebSocket: {}, SPDY })) {
  await t.test(`access: exec and port-forward over ${transport} lose no byte`, async (t) => {
    const stdin = randomBytes(4e6).toString('hex');
    t.ok((await kubectl('exec -i till -- cat', { env, stdin })).stdout === stdin);
    t.equal((await kubectl('exec till -- fail 7', { env })).code, 7);
    const forward = running(t, 'port-forward till :80', env);
    const [, port] = (await forward.prints(/127.0.0.1:(\d+) /)) ?? [];
    t.ok((await text(connect(Number(port), '127.0.0.1').end(stdin))) === stdin);

    const session = running(t, 'exec -i till -- cat', env);
    session.child.stdin.write('hello');
    await session.prints(/hello/);
    const { aborted } = containers.calls;
    session.child.kill('SIGKILL');
    await until(() => containers.calls.aborted > aborted);
  });
}

await t.test('access: a client that does not read holds the site back', async (t) => {
  const chunk = Buffer.alloc(2 ** 20);
  let sentMiB = 0;
  let isEnded = false;
  containers.logs = async () =>
    (async function* () {
      try {
        for (; sentMiB < 200; sentMiB++) yield chunk;
      } finally {
        isEnded = true;
      }
    })();
  const log = await hub.open(`${NORTH}/api/v1/namespaces/default/pods/till/log?follow=true`);
  for (let before = -1; before < sentMiB; ) {
    before = sentMiB;
    for (let trip = 0; trip < 20; trip++) await hub.ask(`${NORTH}/version`);
  }
  t.ok(sentMiB < 100, `${sentMiB} MiB are under way`);
  log.destroy();
  await until(() => isEnded);
});

await t.test('why: asks a site by --site and by its context', async (t) => {
  const direct = await skein('why pod/till -o json', site);
  t.match(direct, '"cause"');
  const { cause } = JSON.parse(direct);
  t.match(await skein('why pod/till --site north'), cause);
  t.match(await skein('why pod/till --context north'), cause);
  t.match(await skein('why --site south'), 'the hub has no site south');
});

await t.test('fleet access: changes the role, ends sessions, and kubectl says why', async (t) => {
  t.match(await skein('fleet access view --context north'), 'run this at the site');
  t.match(await skein('fleet access veiw', site), '"veiw" not found');
  const session = running(t, 'exec -i till -- cat');
  session.child.stdin.write('hello');
  await session.prints(/hello/);
  t.match(await skein('fleet access system:aggregate-to-view', site), 'have the role');
  await session.ended;
  t.match((await kubectl('get pods')).stdout, 'till');
  t.match((await kubectl('get secrets')).stderr, 'User "hub:admin" cannot list');
  await skein('fleet access none', site);
  const uncached = `get pods --cache-dir=${join(kubeconfig, '../empty')}`;
  t.match((await kubectl(uncached)).stderr, 'north does not allow access');
  link.isUp = false;
  t.match((await kubectl(uncached)).stderr, 'north is offline');
  await client.delete(HUBS.name, { name: 'hub' });
  t.match(await skein('fleet access view', site), 'this cluster has joined no hub');
});
