import { execFileSync, spawn } from 'node:child_process';
import { once } from 'node:events';
import { access, chmod, readFile } from 'node:fs/promises';
import t from 'tap';
import { until } from '../../../support/dockerd.ts';
import { testdir } from '../../../support/testdir.ts';

const ROOT = new URL('../../../../', import.meta.url).pathname;
const PROGRAM = `
import { monitorLinks } from '${ROOT}agents/node/network/link-monitor.ts';
import { systemClock } from '${ROOT}src/lib/clock.ts';
import { nodeAgent } from '${ROOT}agents/node/common/node-agent.ts';
import { processAgentDeps } from '${ROOT}test/agents/node/common/agent-deps.ts';
import { FakeInformers } from '${ROOT}test/support/fake-informers.ts';
const deps = processAgentDeps({ client: new FakeInformers().client, clock: systemClock }, 'a');
const lost = (line) => console.log(line ?? 'started');
await nodeAgent(deps, { name: 'network' }, (agent) => monitorLinks(agent, { lost })).start();
process.stdin.resume();`;

t.test('link-monitor: a node that is killed leaves no program behind', async (t) => {
  const node = spawn(process.execPath, ['--input-type=module-typescript', '-e', PROGRAM], {
    stdio: ['pipe', 'pipe', 'inherit'],
  });
  await once(node.stdout, 'data');
  const children = await readFile(`/proc/${node.pid}/task/${node.pid}/children`, 'utf8');
  const [monitor = ''] = children.trim().split(' ');
  const command = () => readFile(`/proc/${monitor}/cmdline`, 'utf8');
  await until('setpriv has run it', 30_000, async () => (await command()).startsWith('ip'));
  t.match(await command(), /^ip\0monitor/);
  node.kill('SIGKILL');
  await until('it is gone', 30_000, () =>
    access(`/proc/${monitor}`).then(
      () => false,
      () => true,
    ),
  );
  t.pass('gone');
});

t.test('link-monitor: no loss is missed after the start, however slowly ip starts', async (t) => {
  const { PATH } = process.env;
  const slow = testdir(t, { ip: `#!/bin/sh\nsleep 1\nPATH='${PATH}' exec ip "$@"\n` });
  await chmod(`${slow}/ip`, 0o755);
  const program = [process.execPath, '--input-type=module-typescript', '-e', PROGRAM];
  const node = spawn('unshare', ['--net', ...program], {
    stdio: ['pipe', 'pipe', 'inherit'],
    env: { ...process.env, PATH: `${slow}:${PATH}` },
  });
  t.teardown(() => node.kill('SIGKILL'));
  let output = '';
  node.stdout.on('data', (chunk) => {
    output += chunk;
  });
  await once(node.stdout, 'data');
  const toggle = 'for value in 1 0; do echo $value > /proc/sys/net/ipv4/ip_forward; done';
  execFileSync('nsenter', [`--net=/proc/${node.pid}/ns/net`, 'sh', '-c', toggle]);
  await until('the loss is reported', 30_000, async () => output.includes('forwarding off'));
  t.match(output, /^started\n/);
});
