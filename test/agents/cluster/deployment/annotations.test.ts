/** How revisions are counted. */

import t from 'tap';
import {
  currentAnnotations,
  nextRevision,
} from '../../../../agents/cluster/deployment/metadata.ts';
import type { ReplicaSet } from '../../../../agents/common/kinds.ts';
import { deployment } from '../objects.ts';

const REVISION = 'deployment.kubernetes.io/revision';
const HISTORY = 'deployment.kubernetes.io/revision-history';

function replicaSets(...revisions: readonly string[]): ReplicaSet[] {
  const spec = { selector: {}, template: deployment('web').spec.template };
  return revisions.map((revision) => ({
    metadata: { name: 'web', annotations: { [REVISION]: revision } },
    spec,
  }));
}

t.test('deployment: the next revision follows any 64-bit number', async (t) => {
  t.equal(nextRevision([]), 1n);
  t.equal(nextRevision(replicaSets('9', '10', 'none')), 11n);
  t.equal(nextRevision(replicaSets('3546343826724305832', '7')), 3546343826724305833n);
});

t.test('deployment: a revision increased by one keeps the former in the history', async (t) => {
  const present = { [REVISION]: '3546343826724305832' };
  const raised = currentAnnotations(deployment('web'), present, 3546343826724305833n);
  t.match(raised, { [REVISION]: '3546343826724305833', [HISTORY]: '3546343826724305832' });
  const kept = currentAnnotations(deployment('web'), present, 3546343826724305831n);
  t.match(kept, present);
});
