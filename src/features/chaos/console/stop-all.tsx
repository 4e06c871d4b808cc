/** `skein chaos stop` as a button. Unlike the stop of one experiment, it needs no quorum. */

import { useCan } from '../../../console/api/access.ts';
import { messageOf } from '../../../console/api/errors.ts';
import { request } from '../../../console/api/request.ts';
import { useTask } from '../../../console/objects/common/task.tsx';
import { Button } from '../../../console/ui/button.tsx';
import { toast } from '../../../console/ui/toast.tsx';
import type { ChaosStopReport } from '../protocol/chaos-stop.ts';

export function StopAll() {
  // The request needs `patch` on every kind that it pauses, in every namespace. Check only
  // NodeChaos, which the fewest users may patch.
  const may = useCan('patch', { apiVersion: 'skein.io/v1', kind: 'NodeChaos' });
  const task = useTask();
  if (!may) return null;
  const stop = () =>
    request<ChaosStopReport>('/skein/v1/chaos/stop', { method: 'POST' }).then(tell, (error) =>
      toast(`Not everything was stopped: ${messageOf(error)}`, 'error'),
    );
  return (
    <Button variant="danger" icon="pause" busy={task.busy} onClick={() => void task.run(stop)}>
      Stop all in the cluster
    </Button>
  );
}

function tell({ ended, unreached, paused, notPaused }: ChaosStopReport): void {
  const problems = [
    ...ended.flatMap(({ node, failures }) =>
      failures.map((one) => `Not undone on ${node}: ${one}`),
    ),
    ...unreached.map(({ node, why }) => `${node} was not reached: ${why}`),
    ...(notPaused === undefined ? [] : [`Faults may start again: ${notPaused}`]),
  ];
  const done = `Faults ended: ${ended.length}. Objects paused or aborted: ${paused.length}`;
  toast(`${[done, ...problems].join('. ')}.`, problems.length > 0 ? 'error' : 'ok');
}
