import t from 'tap';
import { evaluateServices } from '../../../src/host/doctor/service-checks.ts';

const NODE = { Id: 'skein.service', LoadState: 'loaded', NotifyAccess: 'all', Restart: 'always' };
const ABSENT = { ...NODE, LoadState: 'not-found', NotifyAccess: 'none', Restart: 'no' };

t.test("doctor: the node's unit of release 0.5.0 needs no change for the watchdog", async (t) => {
  t.match(evaluateServices([NODE, ABSENT]), { length: 1, 0: { level: 'ok' } });
  t.same(evaluateServices([ABSENT]), []);
});

t.test('doctor: a unit that defeats the watchdog gets the lines that it lacks', async (t) => {
  const witness = { ...NODE, Id: 'skein-witness.service', NotifyAccess: 'none' };
  t.match(evaluateServices([{ ...NODE, Restart: 'no' }, witness]), [
    { level: 'warning', remedy: /edit skein.service", add Restart=always below/ },
    { level: 'warning', remedy: /edit skein-witness.service", add NotifyAccess=main below/ },
  ]);
});
