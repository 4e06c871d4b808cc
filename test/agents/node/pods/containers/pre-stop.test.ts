/** A sidecar's preStop hook across a shutdown of the node that is cancelled, through `reduce`. */

import t from 'tap';
import { containerSpec, hashOf } from '../../../../../agents/node/pods/common/pod-spec.ts';
import type { RecordMessage } from '../../../../../agents/node/pods/state/protocol.ts';
import {
  exit,
  pod,
  reduceFrom,
  running,
  started,
  summarize,
  withPhase,
} from '../support/records.ts';

const PROXY = {
  name: 'proxy',
  image: 'app:1',
  restartPolicy: 'Always',
  lifecycle: { preStop: { exec: { command: ['drain'] } } },
};
const FINISHED: RecordMessage = { kind: 'pre-stop-finished', name: 'proxy', id: 'proxy' };
const CANCELLED: RecordMessage = { kind: 'shutdown-cancelled' };
const EVICTED: RecordMessage = {
  kind: 'evicted',
  order: { message: 'full', graceSeconds: 30, disruption: true },
};

/** Returns the actions that follow `messages`, for a pod that a shutdown has begun to stop. */
function actionsAfter(...messages: RecordMessage[]): string[] {
  let record = { ...started(pod({ initContainers: [PROXY] })), initialized: true };
  for (const name of ['proxy', 'main']) {
    const hash = hashOf(containerSpec(record.pod, name) ?? PROXY);
    record = withPhase(record, name, running(name), { hash });
  }
  const send = (message: RecordMessage) => {
    const next = reduceFrom(record, message);
    record = next.record;
    return summarize(next.actions);
  };
  send({ kind: 'shutdown-announced' });
  send({ kind: 'shutdown-due', graceSeconds: 30 });
  return messages.flatMap(send);
}

t.test('preStop: it runs again at the termination after a cancelled shutdown', async (t) => {
  t.same(actionsAfter(FINISHED, CANCELLED, EVICTED), ['stop-pod', 'pre-stop proxy']);
  t.same(actionsAfter(CANCELLED, FINISHED, EVICTED), ['stop-pod', 'pre-stop proxy']);
});

t.test('preStop: it runs once if the pod terminates before the hook is outdated', async (t) => {
  const exited: RecordMessage = {
    kind: 'container-exited',
    name: 'main',
    exit: exit(0, 0, 'main'),
  };
  const once = ['stop-pod', 'stop-container proxy'];
  t.same(actionsAfter(EVICTED, FINISHED, CANCELLED, exited), once);
  t.same(actionsAfter(CANCELLED, EVICTED, FINISHED, exited), once);
  t.same(actionsAfter(FINISHED, exited), ['stop-container proxy']);
});
