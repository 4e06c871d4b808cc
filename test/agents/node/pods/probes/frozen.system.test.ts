import { randomUUID } from 'node:crypto';
import t from 'tap';
import { markFrozen } from '../../../../../agents/node/common/freeze-marks.ts';
import { Prober } from '../../../../../agents/node/pods/probes/prober.ts';
import { VirtualClock } from '../../../../support/virtual-clock.ts';
import { newRecord, pod, running, withPhase } from '../support/records.ts';

t.test('probes: a failure does not count if the probe has met a freeze', async (t) => {
  const [clock, id, ignore] = [new VirtualClock(), randomUUID(), () => {}];
  let timers = 0;
  const prober = new Prober(
    { clock, events: { record: ignore }, metrics: { prober: () => ignore } } as never,
    { startTimer: () => timers++, cancelTimer: ignore, pipe: ignore } as never,
  );
  const livenessProbe = { exec: { command: ['true'] }, failureThreshold: 1 };
  const made = newRecord(pod({ containers: [{ name: 'main', livenessProbe }] }), clock.nowMs());
  const sandbox = { kind: 'ready', id: 's', attempt: 0, ips: [] } as const;
  const record = { ...withPhase(made, 'main', { ...running(), id }), sandbox };
  const fail = (tookMs: number) => {
    const one = { name: 'main', id, probe: 'liveness' } as const;
    prober.run(record, { kind: 'probe-due', ...one });
    clock.advance(tookMs);
    const result = { kind: 'failure', message: '' } as const;
    return prober.onResult(record, { kind: 'probed', ...one, result })?.kind;
  };
  prober.sync(record);
  markFrozen([id], 60_000);
  t.equal(fail(0), undefined);
  markFrozen([id], -10_000);
  t.equal(fail(60_000), undefined, 'it began before the thaw');
  t.equal(timers, 3, 'probing goes on');
  t.equal(fail(0), 'unhealthy');
});
