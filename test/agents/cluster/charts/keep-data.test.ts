/** What helm is kept from deleting for the chart of a Bundle. */

import t from 'tap';
import type { Desired } from '../../../../agents/cluster/charts/desired.ts';
import { markDataAsKept, withoutData } from '../../../../agents/cluster/charts/keep-data.ts';
import { perform } from '../../../../agents/cluster/charts/steps.ts';
import { forbidden } from '../../../../src/api/status.ts';

const ofRelease = (release: string, namespace: string) => ({
  'meta.helm.sh/release-name': release,
  'meta.helm.sh/release-namespace': namespace,
});
const items = Object.entries({
  own: ofRelease('shop', 'web'),
  marked: { ...ofRelease('shop', 'web'), 'helm.sh/resource-policy': 'keep' },
  neighbour: ofRelease('till', 'web'),
  namesake: ofRelease('shop', 'test'),
}).map(([name, annotations]) => ({ metadata: { name, annotations } }));

/** The objects that get the mark. Lists across the cluster fail with `error`. */
async function marked(error?: Error): Promise<string[]> {
  const names: string[] = [];
  const client = {
    async list(kind: string, scope?: object) {
      if (error && !scope) throw error;
      return { items: kind.startsWith('PersistentVolume') ? items : [] };
    },
    patch: async (kind: string, { name }: { name: string }) => names.push(`${kind} ${name}`),
  };
  await markDataAsKept(client as never, { namespace: 'web', name: 'shop' } as Desired);
  return names;
}

t.test(
  'charts: the data of a release is marked as kept, as far as its account reaches',
  async (t) => {
    t.strictSame(await marked(), ['PersistentVolume own', 'PersistentVolumeClaim own']);
    const refusal = forbidden(
      { group: '', plural: 'namespaces', kind: 'Namespace' },
      '',
      'no role',
    );
    t.strictSame(await marked(refusal), ['PersistentVolumeClaim own']);
  },
);

t.test('charts: a list that fails is not taken for one without data', async (t) => {
  await t.rejects(marked(new Error('no quorum')), /no quorum/);
});

t.test('charts: an uninstall is not told of data, however its kind is written', async (t) => {
  const documents = ['kind: PersistentVolumeClaim', 'kind: Service', '{ "kind": "Namespace" }'];
  const left = withoutData(documents.map((text) => `---\n${text}\n`).join(''));
  t.strictSame(left.match(/[A-Z]\w+/g), ['Service']);
});

t.test('charts: helm does not start before the data that is to be kept is safe', async (t) => {
  const stopAt = (what: string) => () => {
    throw new Error(what);
  };
  const work = {
    keepsData: true,
    revisions: [{ revision: 1 }],
    desired: { namespace: 'shop', release: 'shop' },
    findHelm: async () => ({}),
    history: { editManifest: stopAt('the manifest') },
    account: { client: { list: stopAt('the objects') } },
    writer: { setFinalizer: stopAt('helm') },
  };
  const cases = [
    ['uninstall', { isDeleted: true }, 'the manifest'],
    ['rollback', {}, 'the objects'],
    ['uninstall', { isDeleted: true, keepsData: false }, 'helm'],
    ['uninstall', { isDeleted: true, revisions: [] }, 'helm'],
  ] as const;
  for (const [kind, more, message] of cases)
    await t.rejects(perform({ ...work, ...more } as never, { kind } as never), { message });
});
