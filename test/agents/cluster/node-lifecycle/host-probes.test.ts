import t from 'tap';
import { HostProbes } from '../../../../agents/cluster/node-lifecycle/host-probes.ts';
import { VirtualClock } from '../../../support/virtual-clock.ts';

t.test('host probes: a stall of the leader is no silence of the host', async (t) => {
  const clock = new VirtualClock();
  let isUp = true;
  const probes = new HostProbes(async () => isUp, clock);
  const probeAfter = async (ms: number) => {
    clock.advance(ms);
    probes.maybeProbe('a');
    await new Promise(setImmediate);
    return probes.answers('a');
  };
  t.notOk(probes.answers('a'));
  t.ok(await probeAfter(0));
  clock.advance(10_000);
  t.ok(probes.answers('a'), 'no probe was sent, so none has failed');
  t.ok(await probeAfter(0));
  isUp = false;
  t.ok(await probeAfter(800), 'one lost probe is tolerated');
  t.notOk(await probeAfter(2000));
});
