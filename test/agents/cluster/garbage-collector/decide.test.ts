/** When an object follows its owners, and how. */

import t from 'tap';
import {
  decideOwned,
  decideOwner,
  FOREGROUND,
  ORPHAN,
  type OwnerState,
} from '../../../../agents/cluster/garbage-collector/decide-garbage-collector.ts';
import type { KubeObject } from '../../../../src/resources/types.ts';

const living = (...finalizers: string[]): KubeObject => ({ metadata: { name: 'x', finalizers } });
const dying = (...finalizers: string[]): KubeObject => ({
  metadata: { name: 'x', finalizers, deletionTimestamp: 'now' },
});

type Case = readonly [KubeObject, owners: OwnerState[], dependents: KubeObject[], outcome: string];

const CASES: Record<string, Case> = {
  'it has no owner': [living(), [], [], 'keep'],
  'its owner exists': [living(), ['solid'], [], 'keep'],
  'one of two exists': [living(), ['absent', 'solid'], [], 'forget-owners'],
  'its owner is gone': [living(), ['absent'], [living()], 'Background'],
  'it is being deleted already': [dying(ORPHAN), ['absent'], [], 'keep'],
  'it asks to spare its dependents': [living(ORPHAN), ['absent'], [living()], 'Orphan'],
  'it asks to wait for them': [living(FOREGROUND), ['absent'], [living()], 'Foreground'],
  'its owner waits': [living(), ['waiting'], [], 'Background'],
  'also for its dependents': [living(), ['waiting'], [living(FOREGROUND), dying()], 'Foreground'],
  'one of which waits too': [living(), ['waiting'], [dying(FOREGROUND)], 'delete-in-ring'],
};

t.test(
  'garbage collector: an object is deleted only when it has lost all its owners',
  async (t) => {
    const reference = { apiVersion: 'v1', kind: 'ConfigMap', name: 'owner', uid: 'u' };
    for (const [name, [object, states, dependents, expected]] of Object.entries(CASES)) {
      const owners = states.map((state) => ({ reference, state }));
      const decision = decideOwned({ object, owners, dependents });
      t.equal(decision.kind === 'delete' ? decision.policy : decision.kind, expected, name);
    }
  },
);

t.test(
  'garbage collector: only its own finalizers count, and only on a deleted owner',
  async (t) => {
    const owners = [living(ORPHAN), dying('other'), dying(ORPHAN), dying(FOREGROUND)];
    t.strictSame(
      owners.map((owner) => decideOwner(owner, []).kind),
      ['nothing', 'nothing', 'orphan-dependents', 'release'],
    );
  },
);
