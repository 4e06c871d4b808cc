/** The objects of a cluster that keep node a from rebooting. */

import t from 'tap';
import { decideClaim } from '../../../../../src/extension/disruption/decide-claim.ts';
import { observeLease } from '../../../../../src/extension/disruption/lease.ts';
import { claimOf } from '../../../../../src/features/maintenance/cluster/reboots/decide-reboot.ts';
import { observe } from '../../../../../src/features/maintenance/cluster/reboots/observe.ts';
import { REBOOT_POLICIES } from '../../../../../src/features/maintenance/kinds/reboot-policy.ts';
import { UPGRADES } from '../../../../../src/features/maintenance/kinds/upgrade.ts';
import {
  type Copy,
  REPLICATED_VOLUMES,
} from '../../../../../src/resources/storage/replicated/replicated-volume.ts';
import { node } from '../../../../agents/cluster/support.ts';
import { FakeInformers } from '../../../../support/fake-informers.ts';
import { behind, inSync, volumeWith } from '../../../../support/stored-volumes.ts';
import { VirtualClock } from '../../../../support/virtual-clock.ts';

type Stored = readonly [kind: string, object: object];

const beside = (copy: Copy, status = {}): Stored => [
  REPLICATED_VOLUMES,
  volumeWith([inSync('a'), copy], status),
];
const policy = (spec: object): Stored => [REBOOT_POLICIES.name, { spec }];

async function obstacleOf([kind, object]: Stored): Promise<string> {
  const informers = new FakeInformers();
  for (const name of 'ab') informers.put('Node', node(name));
  informers.put(kind, { metadata: { name: 'x' }, ...object });
  const context = {
    client: { ...informers.client, get: async () => undefined },
    clock: new VirtualClock(Date.UTC(2030, 0, 1, 12)),
    ports: { observeVoters: async () => ({ leader: 'b', groups: [['b']], down: [] }) },
  } as never;
  const { world } = observe(context, {
    situation: await observeLease(context),
    reportOf: () => undefined,
  });
  const [a] = world.nodes;
  const refusal = a && decideClaim(claimOf(a), world);
  return refusal?.message ?? world.rollOut ?? a?.policy?.closed ?? 'none';
}

const CASES: Record<string, readonly [Stored, string]> = {
  'the other copy is in sync': [beside(inSync('b')), 'none'],
  'it is behind': [beside(behind('b')), 'volume'],
  'its file is missing': [beside(inSync('b', { problem: 'gone' })), 'volume'],
  'its disk has failed': [beside(inSync('b', { failedAt: 'then' })), 'volume'],
  'nobody has used the volume': [beside(behind('b'), { isProvisioned: false }), 'none'],
  'an Upgrade runs': [[UPGRADES.name, { status: { phase: 'Upgrading' } }], 'x'],
  'it soaks': [[UPGRADES.name, { status: { phase: 'Soaking' } }], 'none'],
  'an experiment drains a node': [
    [
      'injections.skein.io',
      {
        spec: {
          nodeName: 'b',
          experiment: { kind: 'NodeChaos', name: 'y' },
          fault: { action: 'drain' },
        },
      },
    ],
    'b is hit by NodeChaos y',
  ],
  'the policy is suspended': [policy({ suspend: true }), 'spec.suspend'],
  'its window is closed': [policy({ window: { start: '02:00', end: '03:00' } }), 'is closed'],
  'it is open': [policy({ window: { start: '11:00', end: '13:00' } }), 'none'],
};

t.test('reboots: volumes, other maintenance and the policy hold a node back', async (t) => {
  for (const [name, [stored, expected]] of Object.entries(CASES))
    t.match(await obstacleOf(stored), expected, name);
});
