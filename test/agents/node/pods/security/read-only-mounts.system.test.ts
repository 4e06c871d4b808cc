/** recursiveReadOnly over a submount, on a Docker that can make it read-only and on one that cannot. */

import { mkdir } from 'node:fs/promises';
import t from 'tap';
import type { Pod } from '../../../../../agents/common/kinds.ts';
import { createDockerRuntime } from '../../../../../agents/node/pods/runtime/docker/docker-runtime.ts';
import { systemMounter } from '../../../../../agents/node/pods/volumes/mounter.ts';
import { runCommand } from '../../../../../src/lib/linux/command.ts';
import { startDockerd } from '../../../../support/dockerd.ts';
import { isReady, TestNode } from '../support/cluster.ts';
import { execIn } from '../support/streams.ts';
import { containerId, sleeper } from '../support/world.ts';

t.setTimeout(240_000);
t.jobs = 2;

const reported = (pod: Pod | undefined) =>
  pod?.status?.containerStatuses?.[0]?.volumeMounts
    ?.filter(({ name }) => name === 'host')
    .map(({ recursiveReadOnly }) => recursiveReadOnly);

for (const daemon of ['machine', 'testing'] as const) {
  t.test(`recursiveReadOnly: submounts are as the status says (${daemon})`, async (t) => {
    t.setTimeout(240_000);
    const dockerd = await startDockerd({ daemon });
    t.teardown(() => dockerd.stop());
    await dockerd.importBusybox('busybox:1');
    const runtime = createDockerRuntime({ socketPath: dockerd.socketPath });
    const node = await TestNode.start({ runtime, mounter: systemMounter });
    t.teardown(() => node.stop());
    const path = `${dockerd.directory}/data`;
    await mkdir(`${path}/inner`, { recursive: true });
    await runCommand('mount', ['-t', 'tmpfs', 'tmpfs', `${path}/inner`]);
    const canRecurse = Number((await dockerd.docker.version()).ApiVersion) >= 1.44;
    const modes = [undefined, 'Disabled', 'IfPossible', ...(canRecurse ? ['Enabled'] : [])];
    const volumeMounts = modes.map((recursiveReadOnly, index) => ({
      name: 'host',
      mountPath: `/mnt/${index}`,
      readOnly: true,
      ...(recursiveReadOnly && { recursiveReadOnly }),
    }));
    const volumes = [{ name: 'host', hostPath: { path } }];
    await node.run('reader', {
      restartPolicy: 'Never',
      volumes,
      containers: [{ ...sleeper, volumeMounts }],
    });
    const pod = await node.podUntil('reader', 'is ready', isReady);

    const recursive = canRecurse ? ['Enabled', 'Enabled'] : ['Disabled'];
    const expected = ['Disabled', 'Disabled', ...recursive];
    const script = `for m in /mnt/*; do touch $m/x && echo writable
      touch $m/inner/x && echo Disabled || echo Enabled; done`;
    const { stdout } = await execIn(node, 'reader', ['sh', '-c', script]);
    t.strictSame(stdout.trim().split('\n'), expected);
    t.strictSame(reported(pod), expected);

    await node.restartAgent();
    await runtime.kill(containerId(pod), new AbortController().signal);
    const ended = await node.podUntil('reader', 'fails', (pod) => pod?.status?.phase === 'Failed');
    t.strictSame(reported(ended), expected, 'also after its adoption');
  });
}
