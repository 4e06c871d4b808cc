import t from 'tap';
import type { PersistentVolume, PersistentVolumeClaim } from '../../../agents/common/kinds.ts';
import {
  findVolume,
  type MatchOptions,
  whyMismatched,
} from '../../../agents/common/volume-matching.ts';
import { seededRandom } from '../../../src/lib/random.ts';
import { affinityTo } from '../../../src/resources/core/volumes/storage.ts';
import { claim, referenceTo, volume } from '../cluster/persistent-volumes/objects.ts';
import { node } from '../cluster/support.ts';

const CASES: readonly {
  readonly name: string;
  readonly claim: PersistentVolumeClaim;
  readonly volumes: readonly PersistentVolume[];
  readonly options?: MatchOptions;
  readonly found: string | undefined;
}[] = [
  {
    name: 'the smallest that is large enough',
    claim: claim('c', { size: '5Gi' }),
    volumes: ['1Gi', '20Gi', '6Gi', '10Gi'].map((size) => volume(`v${size}`, { size })),
    found: 'v6Gi',
  },
  {
    name: 'one reserved for the claim before smaller ones, whatever its class',
    claim: claim('c'),
    volumes: [
      volume('small'),
      volume('mine', { size: '9Gi', storageClassName: 'gold', claimRef: referenceTo('c') }),
    ],
    found: 'mine',
  },
  {
    name: 'none that is reserved but too small',
    claim: claim('c', { size: '2Gi' }),
    volumes: [volume('mine', { claimRef: referenceTo('c') })],
    found: undefined,
  },
  {
    name: 'none that another claim of the same name had',
    claim: claim('c'),
    volumes: [volume('old', { claimRef: referenceTo('c', 'uid-of-a-former-claim') })],
    found: undefined,
  },
  {
    name: 'one with all the access modes that are asked for',
    claim: claim('c', { accessModes: ['ReadWriteMany', 'ReadOnlyMany'] }),
    volumes: [
      volume('one', { accessModes: ['ReadWriteMany'] }),
      volume('all', { accessModes: ['ReadWriteOnce', 'ReadOnlyMany', 'ReadWriteMany'] }),
    ],
    found: 'all',
  },
  {
    name: 'one of the same class, by annotation or field',
    claim: claim('c', { storageClassName: 'gold' }),
    volumes: [
      volume('none'),
      volume('silver', { storageClassName: 'silver' }),
      volume('gold', { annotations: { 'volume.beta.kubernetes.io/storage-class': 'gold' } }),
    ],
    found: 'gold',
  },
  {
    name: 'one with the labels that are asked for',
    claim: claim('c', { selector: { matchLabels: { disk: 'ssd' } } }),
    volumes: [
      volume('hdd', { labels: { disk: 'hdd' } }),
      volume('ssd', { labels: { disk: 'ssd' } }),
    ],
    found: 'ssd',
  },
  {
    name: 'one of the same mode',
    claim: claim('c', { volumeMode: 'Block' }),
    volumes: [volume('files')],
    found: undefined,
  },
  {
    name: 'none that is released or about to go',
    claim: claim('c'),
    volumes: [
      volume('released', { phase: 'Released' }),
      {
        ...volume('going'),
        metadata: { name: 'going', deletionTimestamp: '2026-01-01T00:00:00Z' },
      },
    ],
    found: undefined,
  },
  {
    name: 'none before the pod has a node, if the class says so',
    claim: claim('c'),
    volumes: [volume('free')],
    options: { delayed: true },
    found: undefined,
  },
  {
    name: 'one that the node of the pod reaches',
    claim: claim('c'),
    volumes: ['a', 'b'].map((name) => volume(name, { nodeAffinity: affinityTo(name) })),
    options: { delayed: true, node: node('b') },
    found: 'b',
  },
  {
    name: 'none on a node that does not reach the reserved one',
    claim: claim('c'),
    volumes: [
      volume('mine', { nodeAffinity: affinityTo('a'), claimRef: referenceTo('c') }),
      volume('other'),
    ],
    options: { delayed: true, node: node('b') },
    found: undefined,
  },
  {
    name: 'none that is spoken for',
    claim: claim('c'),
    volumes: [volume('a'), volume('b')],
    options: { taken: new Set(['a']) },
    found: 'b',
  },
];

for (const { name, claim, volumes, options, found } of CASES) {
  t.test(`volume matching: ${name}`, async (t) => {
    t.equal(findVolume(claim, volumes, options)?.metadata.name, found);
    t.equal(findVolume(claim, volumes.toReversed(), options)?.metadata.name, found, 'in any order');
  });
}

t.test('volume matching: the smallest matching volume is found', async (t) => {
  const random = seededRandom(7);
  const sizes = [1, 2, 3, 5, 8];
  for (let round = 0; round < 300; round++) {
    const volumes = Array.from({ length: 6 }, (_, index) =>
      volume(`v${index}`, {
        size: `${random.pick(sizes)}Gi`,
        phase: random.pick(['Available', 'Available', 'Bound']),
        storageClassName: random.pick(['', 'gold']),
      }),
    );
    const wanted = random.pick(sizes);
    const found = findVolume(claim('c', { size: `${wanted}Gi` }), volumes);
    const fitting = volumes
      .filter(({ spec, status }) => spec.storageClassName === '' && status?.phase === 'Available')
      .map(({ spec }) => Number.parseInt(spec.capacity?.['storage'] ?? '', 10))
      .filter((size) => size >= wanted);
    const size = found && Number.parseInt(found.spec.capacity?.['storage'] ?? '', 10);
    t.equal(size, fitting.length === 0 ? undefined : Math.min(...fitting));
  }
});

t.test('volume matching: the reason why a claim does not match its volumeName', async (t) => {
  const why = (one: PersistentVolume, options: Parameters<typeof claim>[1]) =>
    whyMismatched(one, claim('c', options));
  t.equal(why(volume('v'), { size: '2Gi' }), 'requested PV is too small');
  t.equal(why(volume('v'), { storageClassName: 'x' }), 'storageClassName does not match');
  t.equal(why(volume('v'), { volumeMode: 'Block' }), 'incompatible volumeMode');
  t.equal(why(volume('v'), { accessModes: ['ReadWriteMany'] }), 'incompatible accessMode');
  t.equal(why(volume('v'), {}), undefined);
});
