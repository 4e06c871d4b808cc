/** Which BundleRevisions the hub deletes. */

import t from 'tap';
import type { ObjectKey } from '../../../../../src/client/types.ts';
import { Revisions } from '../../../../../src/features/fleet/cluster/rollout/revisions.ts';
import type { RolloutState } from '../../../../../src/features/fleet/kinds/bundle.ts';
import { BUNDLE_REVISIONS } from '../../../../../src/features/fleet/kinds/bundle-revision.ts';
import { FakeInformers } from '../../../../support/fake-informers.ts';

/** A name is `<bundle>-<revision>`, or `<bundle>-removed-<round>` for a tombstone. */
async function hubWith(...names: string[]) {
  const cache = new FakeInformers();
  for (const name of names) {
    const [bundle, , round] = name.split('-');
    const settings = JSON.stringify({ removedInRound: round && Number(round) });
    cache.put(BUNDLE_REVISIONS.name, {
      metadata: { name },
      spec: { bundle, content: {}, settings },
    });
  }
  const deleted: string[] = [];
  const client = cache.clientWith({
    delete: async (_kind: string, { name }: ObjectKey) => deleted.push(name),
  });
  const revisions = new Revisions({ client, signal: new AbortController().signal } as never);
  await revisions.watch(() => {});
  return { revisions, deleted };
}

t.test('revisions: those that a roll-out names stay, and those of other Bundles', async (t) => {
  const { revisions, deleted } = await hubWith('shop-1', 'shop-2', 'shop-3', 'shop-4', 'till-1');
  const state = { revision: 'shop-3', request: { revision: 'shop-4' }, goodRevisions: ['shop-2'] };
  await revisions.prune('shop', state as unknown as RolloutState);
  t.strictSame(deleted, ['shop-1']);
});

t.test(
  'revisions: a deleted Bundle leaves its last tombstone, which stays while a site needs it',
  async (t) => {
    const { revisions, deleted } = await hubWith(
      ...[
        'shop-1',
        'till-1',
        'shop-removed-3',
        'shop-removed-4',
        'old-removed-1',
        'reported-removed-2',
      ],
      ...Array.from({ length: 98 }, (_, at) => `newer${at}-removed-${at + 5}`),
    );
    await revisions.pruneDeleted('shop', (bundle) => bundle === 'reported');
    t.strictSame(deleted.sort(), ['old-removed-1', 'shop-1', 'shop-removed-3']);
    t.strictSame(
      ['shop', 'till'].map((one) => revisions.removedInRound(one)),
      [4, undefined],
    );
  },
);
