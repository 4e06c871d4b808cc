/** Adoption of a container that has a postStart marker although the status shows it as running. */

import t from 'tap';
import { hashOf } from '../../../../../agents/node/pods/common/pod-spec.ts';
import { limitsOf } from '../../../../../agents/node/pods/common/resources.ts';
import { RESTART_BACKOFF_DEFAULTS } from '../../../../../agents/node/pods/containers/restart-policy.ts';
import { initialRecord } from '../../../../../agents/node/pods/reduce.ts';
import { statusOf } from '../../../../../agents/node/pods/status/pod-status.ts';
import { NOW, pod, reduceFrom, summarize } from '../support/records.ts';

const MAIN = {
  name: 'main',
  image: 'app:1',
  lifecycle: { postStart: { exec: { command: ['true'] } } },
};

/** Adopts the run `c1` with its marker. `reported` is the container's status in the API. */
function adopt(reported: { containerID: string; ready: boolean }) {
  const { name, image } = MAIN;
  const known = { name, image, imageID: '', restartCount: 3, started: true, ...reported };
  const run = {
    name,
    id: 'c1',
    startedAtMs: NOW,
    restartCount: 3,
    imageId: '',
    hash: hashOf(MAIN),
  };
  const state = { kind: 'ready', id: 'box', attempt: 0, ips: [] } as const;
  const adopted = {
    sandbox: { state, createdAtMs: NOW },
    containers: [
      { ...run, limits: limitsOf(MAIN), exit: undefined, last: undefined, isPostStartDue: true },
    ],
  };
  const first = initialRecord(
    { ...pod({ containers: [MAIN] }), status: { containerStatuses: [known] } },
    { restartBackoff: RESTART_BACKOFF_DEFAULTS, adopted },
    NOW,
  );
  const { record, actions } = reduceFrom(
    { ...first, volumes: { kind: 'ready' } },
    { kind: 'sync' },
  );
  const status = statusOf(record, { node: { hostIPs: [] }, previous: undefined }, NOW);
  return { actions: summarize(actions), status: status.containerStatuses?.[0] };
}

t.test('postStart: a marker that was left behind does not affect a ready container', async (t) => {
  const { actions, status } = adopt({ containerID: 'docker://c1', ready: true });
  t.same(actions, []);
  t.match(status, { ready: true, restartCount: 3, containerID: 'docker://c1' });
});

t.test('postStart: a container that was shown during its stop stays shown', async (t) => {
  const { actions, status } = adopt({ containerID: 'docker://c1', ready: false });
  t.same(actions, ['post-start main']);
  t.match(status, { ready: false, started: false, restartCount: 3, containerID: 'docker://c1' });
});

t.test('postStart: the status of an earlier run says nothing about the hook', async (t) => {
  const { actions, status } = adopt({ containerID: 'docker://c0', ready: true });
  t.same(actions, ['post-start main']);
  t.match(status, { ready: false, restartCount: 2, state: { waiting: Object } });
});
