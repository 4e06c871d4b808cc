/** Exec, attach and exec probes, on Docker and on both versions of containerd. */

import t from 'tap';
import { enterOwnNetwork } from '../../../../support/unshared.ts';
import { attachSuite } from './attach-suite.ts';
import { DAEMONS, startDaemon } from './daemons.ts';
import { execSuite, lossOfTheDaemon } from './exec-suite.ts';
import { probeSuite } from './probe-suite.ts';

enterOwnNetwork(import.meta.filename);
t.setTimeout(300_000);

for (const name of DAEMONS) {
  await t.test(`commands on ${name}`, { timeout: 240_000 }, async (t) => {
    const daemon = await startDaemon(t, name);
    await t.test('with a healthy daemon', { timeout: 180_000, jobs: 6 }, async (t) => {
      for (const suite of [probeSuite, execSuite, attachSuite]) suite(t, daemon);
    });
    await t.test('exec: sessions fail when the daemon is lost', (t) => lossOfTheDaemon(t, daemon));
  });
}
