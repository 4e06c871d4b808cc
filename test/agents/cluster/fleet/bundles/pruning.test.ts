/** Which objects the Bundle `shop` may delete or overwrite. */

import t from 'tap';
import { bundleOwner } from '../../../../../agents/cluster/fleet/bundles/ownership.ts';
import { Applier } from '../../../../../agents/common/manifests/applier.ts';
import { BUNDLE_ANNOTATION } from '../../../../../src/resources/fleet/site-bundle.ts';

/** Differences from a ConfigMap that only `shop` has applied. */
type Case = {
  /** False if the API no longer serves it. */
  readonly kind?: string | false;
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
  const { kind = 'ConfigMap', holder = 'shop' } = given;
  const uids = new Set(['u']);
  const metadata = { uid: 'u', annotations: { [BUNDLE_ANNOTATION]: holder } };
  const objectApi = {
    stored: () => ({ object: { metadata } }),
    findByKey: () => (kind ? { kind, delete: async (uid: string) => uids.delete(uid) } : undefined),
  };
  const applier = new Applier(
    { objectApi, timeBudget: { isSpent: false } } as never,
    ownerOf(given),
    [],
  );
  const { kept } = await applier.prune([KEY], new AbortController().signal);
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
  'its kind is gone': [{ kind: false }, 'let go'],
};

t.test('bundles: pruning deletes only what nobody else has, and never data', async (t) => {
  for (const [name, [given, expected]] of Object.entries(CASES))
    t.equal(await fateOf(given), expected, name);
  for (const kind of [
    'Namespace',
    'Node',
    'CustomResourceDefinition',
    'PersistentVolume',
    'PersistentVolumeClaim',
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
