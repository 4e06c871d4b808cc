/** A pod is deleted while a real containerd creates or starts one of its parts. */

import t from 'tap';
import { LABEL } from '../../../../../agents/node/pods/common/labels.ts';
import { ContainerdRuntime } from '../../../../../agents/node/pods/runtime/containerd/containerd-runtime.ts';
import { SANDBOX_IMAGE } from '../../../../../src/resources/core/pod/image-name.ts';
import { startContainerd } from '../../../../support/containerd.ts';
import { enterOwnNetwork } from '../../../../support/unshared.ts';
import { sandboxOf, scriptIn } from './requests.ts';

enterOwnNetwork(import.meta.filename);
t.setTimeout(180_000);

const never = new AbortController().signal;
const containerd = await startContainerd({ daemon: 'newest', sharesNetwork: true });
const runtime = new ContainerdRuntime(containerd);
t.teardown(async () => {
  runtime.cri.close();
  await containerd.stop();
});
await containerd.importBusybox('busybox:1');
await runtime.ensureSandboxImage(SANDBOX_IMAGE, never);

/** A signal that fires as soon as the next call of this method has been sent. */
function firingDuring(method: 'runPodSandbox' | 'createContainer' | 'startContainer'): AbortSignal {
  const client = runtime.cri.runtime as unknown as Record<string, (...args: unknown[]) => unknown>;
  const send = client[method];
  const caller = new AbortController();
  client[method] = (...args) => {
    if (send) client[method] = send;
    const answer = send?.(...args);
    queueMicrotask(() => caller.abort());
    return answer;
  };
  return caller.signal;
}

function newPod() {
  const plain = sandboxOf();
  const labels = { [LABEL.podUid]: plain.pod.uid };
  const list = () => runtime.list(`${LABEL.podUid}=${plain.pod.uid}`, never);
  const sandbox = { ...plain, labels };
  return {
    sandbox,
    container: (sandboxId: string) => scriptIn({ sandbox, sandboxId }, 'sleep 1000', { labels }),
    states: async () => (await list()).map(({ state }) => state),
    async cleanUp() {
      for (const { id } of await list()) await runtime.remove(id, never);
    },
  };
}

t.test('abandoned: the list of a pod has the sandbox that was being started', async (t) => {
  const { sandbox, states, cleanUp } = newPod();
  await t.rejects(runtime.runSandbox(sandbox, firingDuring('runPodSandbox')), { code: 'aborted' });
  t.same(await states(), ['running']);
  await cleanUp();
  t.same(await states(), []);
});

t.test('abandoned: a sandbox stays for the container that was being created', async (t) => {
  const { sandbox, container, states, cleanUp } = newPod();
  const sandboxId = await runtime.runSandbox(sandbox, never);
  const creating = runtime.create(container(sandboxId), firingDuring('createContainer'));
  await t.rejects(creating, { code: 'aborted' });
  await runtime.remove(sandboxId, never);
  t.same(await states(), ['created', 'exited']);
  await cleanUp();
  t.same(await states(), []);
});

t.test('abandoned: a start finishes before the container is removed', async (t) => {
  const { sandbox, container, states, cleanUp } = newPod();
  const id = await runtime.create(container(await runtime.runSandbox(sandbox, never)), never);
  await t.rejects(runtime.start(id, firingDuring('startContainer')), { code: 'aborted' });
  // containerd refuses to remove a container that it is starting.
  await runtime.remove(id, never);
  t.same(await states(), ['running']);
  await cleanUp();
  t.same(await states(), []);
});
