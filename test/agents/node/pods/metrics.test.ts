/** The kubelet's metrics that follow from a pod's records. */

import t from 'tap';
import { KubeletMetrics } from '../../../../agents/node/pods/metrics.ts';
import { Instruments } from '../../../../src/lib/instruments.ts';
import { VirtualClock } from '../../../support/virtual-clock.ts';
import { exit, exited, running, started, withPhase } from './support/records.ts';

t.test('metrics: each exit counts once, except one from before the adoption', async (t) => {
  const page = new Instruments();
  const adopted = withPhase(started(), 'main', exited(1));
  const second = withPhase(adopted, 'main', running('c2'), { last: exit(1) });
  const ended = withPhase(second, 'main', { kind: 'exited', exit: exit(139, 0, 'c2') });
  const third = withPhase(ended, 'main', running('c3'), { last: exit(139, 0, 'c2') });
  const sync = new KubeletMetrics(page, new VirtualClock()).podWorker(adopted);
  for (const record of [adopted, second, ended, ended, third]) sync(() => record);
  t.strictSame([...page.text()].join('').match(/^kubelet_terminated_containers_total.*/gm), [
    'kubelet_terminated_containers_total{container_type="container",exit_code="139",reason="Error"} 1',
  ]);
});
