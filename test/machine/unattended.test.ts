/** A RebootPolicy and an Upgrade on a guest, whose reboots and power cuts are real. */

import { writeFile } from 'node:fs/promises';
import type { V1Node } from '@kubernetes/client-node';
import t, { type Test } from 'tap';
import { RESULT_ANNOTATION } from '../../src/features/maintenance/cluster/reboots/reboot-result.ts';
import type { Upgrade } from '../../src/features/maintenance/kinds/upgrade.ts';
import { builtPackage } from '../e2e/support/built-package.ts';
import { SignedPackages } from '../e2e/support/signed-packages.ts';
import { scratch } from '../support/data-dir.ts';
import { checkAnswers, deploy } from './server/application.ts';
import { eventually, runOnServer, type Server } from './support/server.ts';

const POLICY = '{ apiVersion: skein.io/v1, kind: RebootPolicy, metadata: { name: always } }';
/** Shell conditions for the moments of the power cuts. */
const MOMENTS = {
  Installing: '[ -e /usr/lib/skein/lib/cli-main.js.dpkg-new ]',
  Trial: 'grep -qx Trial /var/lib/skein-upgrade/state && sync /var/lib/skein-upgrade',
};

async function rebootPolicy(t: Test, server: Server): Promise<void> {
  const { guest } = server;
  await deploy(t, server);
  await guest.run('touch /run/reboot-required');
  await eventually('the API to take the policy', () => server.apply(`---\n${POLICY}`));
  // A guest's kernel ends where a real one would start again.
  await eventually('the reboot', async () => !(await guest.isOn()));
  await eventually('the next boot', () => guest.powerOn().then(() => true));
  const { metadata, spec } = await eventually('the result', async () => {
    const node = await server.get<V1Node>('node', guest.plan.name);
    return node.metadata?.annotations?.[RESULT_ANNOTATION] !== undefined && node;
  });
  t.match(metadata?.annotations?.[RESULT_ANNOTATION], '"Rebooted"');
  t.notOk(spec?.unschedulable, 'the node is uncordoned');
  await checkAnswers(t, server);
}

async function upgrade(t: Test, server: Server): Promise<void> {
  const { guest } = server;
  await deploy(t, server);
  const built = `${await scratch(t)}/skein.deb`;
  await writeFile(built, await builtPackage());
  const packages = new SignedPackages(built);
  await guest.put((await packages.variant('90.0.0')).path, '/srv/new.deb');
  await guest.run('cat >/srv/key.pub; skein upgrade keys add /srv/key.pub', packages.publicKey);
  await guest.run('skein upgrade --no-wait --stable 5s --health-timeout 15m /srv/new.deb');
  for (const [phase, moment] of Object.entries(MOMENTS)) {
    const wait = `until ${moment}; do sleep 0.2; done; head -n1 /var/lib/skein-upgrade/state`;
    t.equal(await guest.run(wait), phase, `the power is cut in the phase ${phase}`);
    await guest.cutPower();
    await guest.powerOn();
  }
  const status = await eventually('the end of the roll-out', async () => {
    const { items } = JSON.parse(await server.kubectl(['get', 'upgrades', '--output=json']));
    const { status } = items[0] as Upgrade;
    if (status?.phase !== 'Upgrading') return status;
    throw new Error(JSON.stringify(status));
  });
  t.has(status, { phase: 'Soaking', progress: '1/1' });
  t.equal(await guest.run('dpkg-query --show skein | cut -f2'), '90.0.0');
  t.equal(await guest.run('dpkg --audit; dpkg --verify skein'), '', 'all files are whole');
  await checkAnswers(t, server);
}

const options = { name: 't-alone', kernel: 'user-mode-linux' } as const;
await runOnServer(t, options, { 'reboot-policy': rebootPolicy, upgrade });
