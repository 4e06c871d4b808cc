/** What Docker is asked for, where the machine of the system tests cannot show the effect. */

import t from 'tap';
import type { Container, Pod } from '../../../../../agents/common/kinds.ts';
import { containerRequest } from '../../../../../agents/node/pods/containers/container-request.ts';
import {
  pauseContainerOf,
  podContainerOf,
} from '../../../../../agents/node/pods/runtime/docker/container-spec.ts';
import { createBody } from '../../../../../agents/node/pods/runtime/docker/docker-request.ts';
import { sandboxRequest } from '../../../../../agents/node/pods/sandbox/sandbox-request.ts';
import { pod } from '../support/records.ts';

const NODE = { nodeName: 'node-a', memoryBytes: 2 ** 30, oomScoreMin: -1000 };
const logRotation = { fileMib: 10, files: 5 };

function containerBody(
  more: Partial<Container>,
  { cgroupVersion = 2, ...podSpec }: Partial<Pod['spec']> & { cgroupVersion?: 1 | 2 } = {},
) {
  const spec = { name: 'main', image: 'app:1', ...more };
  const request = containerRequest(pod({ containers: [spec], ...podSpec }), spec, {
    settings: NODE,
    sandboxId: 'box',
    restartCount: 0,
    env: new Map(),
    mounts: [],
    security: { imageUser: '' },
  });
  return createBody(podContainerOf(request), { logRotation, cgroupVersion });
}

t.test('create: a sandbox has a lower OOM score than a Guaranteed container', async (t) => {
  const sandboxScore = (oomScoreMin: number) => {
    const request = pauseContainerOf(
      sandboxRequest(pod(), { ...NODE, oomScoreMin }, { image: 'pause', attempt: 0 }),
    );
    return createBody(request, { logRotation, cgroupVersion: 2 }).HostConfig?.OomScoreAdj;
  };
  const limits = { cpu: '1', memory: '32Mi' };
  t.equal(containerBody({ resources: { limits, requests: limits } }).HostConfig?.OomScoreAdj, -997);
  t.equal(sandboxScore(-1000), -998);
  t.equal(sandboxScore(0), 0, 'where no process may be protected');
});

t.test('create: only unprivileged containers on cgroup v2 get a cgroup namespace', async (t) => {
  const mode = (privileged: boolean, cgroupVersion: 1 | 2) =>
    containerBody({ securityContext: { privileged } }, { cgroupVersion }).HostConfig?.CgroupnsMode;
  t.strictSame(
    [mode(false, 2), mode(true, 2), mode(false, 1), mode(true, 1)],
    ['private', 'host', 'host', 'host'],
  );
});

t.test('create: StopTimeout is the grace period, at least 10 s and within 32 bits', async (t) => {
  const timeouts = [600, 0, 2 ** 40].map(
    (terminationGracePeriodSeconds) =>
      containerBody({}, { terminationGracePeriodSeconds }).StopTimeout,
  );
  t.strictSame(timeouts, [600, 10, 2 ** 31 - 1]);
});
