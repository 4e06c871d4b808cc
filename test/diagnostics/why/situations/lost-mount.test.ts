/** A database often dies of I/O errors before its node has noticed that the mount is gone. */

import t from 'tap';
import { isoSeconds } from '../../../../src/lib/iso-seconds.ts';
import { inDefault, Scene } from './harness.ts';
import { key } from './steps.ts';
import { podSpec } from './workload-support.ts';

for (const [when, lostAfterMs, isBlamed, isDown] of [
  ['for good before', 2_000, true, true],
  ['just before', 2_000, false],
  ['long before', 60_000, true],
  ['after', -5_000, true],
] as const) {
  t.test(`why: a container crashes ${when} the loss of its mount is reported`, async (t) => {
    const scene = await Scene.start(t);
    const { client, cluster } = scene;
    const at = (afterMs: number) => isoSeconds(cluster.clock.nowMs() - 60_000 + afterMs);
    await client.create('Pod', { metadata: key('db'), spec: podSpec({}) });
    const reason = () => scene.explain(inDefault('Pod', 'db'))?.reason;
    await scene.settle(() => reason() === 'Running');
    scene.nodes.stop();
    const pod = await client.get('Pod', key('db'));
    const restarted = {
      name: 'main',
      image: 'db',
      imageID: '',
      ready: true,
      restartCount: 1,
      state: isDown
        ? { waiting: { reason: 'CrashLoopBackOff' } }
        : { running: { startedAt: at(60_000) } },
      lastState: { terminated: { exitCode: 139, startedAt: at(-3_000), finishedAt: at(0) } },
    };
    await client.updateStatus('Pod', {
      ...pod,
      status: { ...pod.status, containerStatuses: [restarted] },
    });
    await client.create('Event', {
      metadata: key('lost'),
      involvedObject: {
        ...inDefault('Pod', 'db'),
        uid: pod.metadata.uid,
        fieldPath: 'spec.containers{main}',
      },
      reason: 'VolumeLost',
      message: 'The mount was lost',
      lastTimestamp: at(lostAfterMs),
    });
    await cluster.pass(50);
    t.equal(reason(), isBlamed ? 'ContainerFailed' : 'Running');
  });
}
