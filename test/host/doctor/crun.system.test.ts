/** The finding of `skein doctor` for the machine's crun as the default runtime of an old Docker. */

import t from 'tap';
import { evaluateDefault } from '../../../src/host/doctor/runtime-checks.ts';

t.test('doctor: a fault of crun under this Docker is a warning', async (t) => {
  const findingWith = (crunFault?: string) => evaluateDefault('crun', { info: {}, crunFault });
  t.match(await findingWith('pods cannot be resized'), {
    level: 'warning',
    detail: /^crun [\d.]+ starts containers, but pods cannot be resized$/,
    remedy: /^upgrade (crun and then )?Docker, or set "default-runtime": "runc"/,
  });
  t.match(await findingWith(undefined), { level: 'ok' });
});
