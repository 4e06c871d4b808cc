/** Which objects the Bundle `shop` may delete or overwrite. */

import t from 'tap';
import { prune } from '../../../../../agents/common/manifests/pruner.ts';
import { BUNDLE_ANNOTATION } from '../../../../../src/contracts/manifests.ts';
import { bundleOwner } from '../../../../../src/features/fleet/cluster/bundles/ownership.ts';

/** Differences from a ConfigMap that only `shop` has applied. */
type Case = {
  /** As group/resource, or false if the API no longer serves it. */
  readonly kind?: string | false;
  readonly finalizers?: readonly string[];
  readonly holder?: string;
  /** The objects of the Bundle `till`. */
  readonly rival?: readonly string[];
  readonly file?: { readonly node: string; readonly objects: readonly string[] };
};

const KEY = 'object';
const FILE = { node: 'n1', objects: [KEY] };

function ownerOf({ rival = [], file }: Case) {
  const bundles = Object.entries({ shop: [KEY], till: rival }).map(([name, objects]) => ({
    metadata: { name },
    status: { objects },
  }));
  const files = file ? [{ status: { file: 'site.yaml', ...file } }] : [];
  return bundleOwner('shop', { list: () => bundles } as never, { list: () => files } as never);
}

async function fateOf(given: Case): Promise<string> {
  const { kind = 'core/configmaps', finalizers, holder = 'shop' } = given;
  const uids = new Set(['u']);
  const metadata = { uid: 'u', finalizers, annotations: { [BUNDLE_ANNOTATION]: holder } };
  const objectApi = {
    stored: () => ({ object: { metadata } }),
    storedBelow: () => [],
    prefixOf: () => `/${kind}/`,
    findByKey: () => (kind ? { kind, delete: async (uid: string) => uids.delete(uid) } : undefined),
  };
  const reader = { objectApi, timeBudget: { isSpent: false } } as never;
  const change = { before: [KEY], owner: ownerOf(given) };
  const { kept } = await prune(reader, change, new AbortController().signal);
  if (uids.size === 0) return 'deleted';
  return kept.includes(KEY) ? 'kept' : 'let go';
}

const CASES: Record<string, readonly [Case, string]> = {
  'its own': [{}, 'deleted'],
  'another has taken it over': [{ holder: 'till' }, 'let go'],
  'another Bundle lists it': [{ rival: [KEY] }, 'let go'],
  'a file lists it': [{ file: FILE }, 'let go'],
  'a file lists other objects': [{ file: { ...FILE, objects: ['other'] } }, 'deleted'],
  'no node has that file': [{ file: { ...FILE, node: '' } }, 'deleted'],
  "another controller's chart": [
    { kind: 'helm.cattle.io/helmcharts', finalizers: ['wrangler.cattle.io/on-helm-chart-remove'] },
    'kept',
  ],
  'its kind is gone': [{ kind: false }, 'let go'],
};

t.test('bundles: pruning deletes only what nobody else has, and never data', async (t) => {
  for (const [name, [given, expected]] of Object.entries(CASES))
    t.equal(await fateOf(given), expected, name);
  for (const kind of [
    'core/namespaces',
    'core/nodes',
    'apiextensions.k8s.io/customresourcedefinitions',
    'core/persistentvolumes',
    'core/persistentvolumeclaims',
    'snapshot.storage.k8s.io/volumesnapshots',
  ])
    t.equal(await fateOf({ kind }), 'kept', kind);
});

t.test(
  'bundles: an object of a file, or of the Bundle that came first, is not overwritten',
  async (t) => {
    t.match(ownerOf({ file: FILE }).conflict(KEY, 'shop'), 'also in site.yaml');
    t.match(ownerOf({ rival: [KEY] }).conflict(KEY, 'till'), 'also in the Bundle till');
    t.equal(ownerOf({ rival: [KEY] }).conflict(KEY, 'shop'), undefined, 'shop came first');
    t.equal(ownerOf({}).conflict(KEY, 'till'), undefined, 'till has dropped it');
  },
);
