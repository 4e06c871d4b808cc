/** A worker's copy against a naive twin of its view, under random writes, cuts and changes of home. */

import fc from 'fast-check';
import t from 'tap';
import type { StoreReader } from '../../src/store/types.ts';
import { type FollowedKind, keyOf, prefixOf } from '../../src/workers/followed.ts';
import { World } from './support.ts';

// biome-ignore lint/suspicious/noExplicitAny: the twin reads objects of every kind
type Json = any;
type Write = { kind: FollowedKind; namespace: string; name: string; fields: Json | undefined };
type Step = { writes: Write[] } | { waitMs: number } | { cut: string; notice: boolean } | 'heal';

const WORKERS = ['w', 'v'];
const REPLICAS = ['a', 'b'];
const VERSION = '"resourceVersion":"';

const one = fc.constantFrom<string>('x', 'y');
const node = fc.constantFrom(...WORKERS, 'a');
const maybe = <T>(value: fc.Arbitrary<T>) => fc.option(value, { nil: undefined, freq: 4 });
const labels = fc.record({ team: one });
const noise = fc.record({ annotations: fc.record({ note: fc.constantFrom('1', '2') }) });

const pod = fc
  .tuple(maybe(node), maybe(one), maybe(one), maybe(one), maybe(one), labels, node)
  .map(([nodeName, secret, map, claim, ip, labels, named]) => ({
    // The index finds a node's name in labels too.
    metadata: { labels: { ...labels, nodeName: named } },
    spec: {
      nodeName,
      containers: [{ name: 'main', envFrom: map && [{ configMapRef: { name: map } }] }],
      volumes: [
        { secret: secret && { secretName: secret } },
        { persistentVolumeClaim: claim && { claimName: claim } },
      ],
    },
    status: { podIP: ip },
  }));
const claim = fc.tuple(one, maybe(one), maybe(node)).map(([uid, volumeName, selected]) => ({
  metadata: { uid, annotations: { 'volume.kubernetes.io/selected-node': selected } },
  spec: { volumeName },
}));
const volume = fc.tuple(one, one, one, maybe(node)).map(([uid, namespace, name, local]) => ({
  metadata: { annotations: { 'pv.kubernetes.io/provisioned-by': local && 'skein.io/local' } },
  spec: {
    claimRef: { uid },
    csi: { nodeStageSecretRef: { namespace, name } },
    nodeAffinity: {
      required: {
        nodeSelectorTerms: [
          { matchExpressions: [{ key: 'kubernetes.io/hostname', values: [local ?? 'w'] }] },
        ],
      },
    },
  },
}));
const policy = maybe(labels).map((matchLabels) => ({
  spec: {
    podSelector: {},
    policyTypes: ['Ingress'],
    ingress: [
      { from: [matchLabels ? { namespaceSelector: { matchLabels } } : { podSelector: {} }] },
    ],
  },
}));
const plain = noise.map((metadata) => ({ metadata }));
const labelled = fc
  .tuple(noise, labels)
  .map(([more, labels]) => ({ metadata: { ...more, labels } }));
const zoned = fc.tuple(noise, one).map(([more, zone]) => ({
  metadata: { ...more, labels: { 'topology.kubernetes.io/zone': zone } },
}));

const writeOf = (kind: FollowedKind, fields: fc.Arbitrary<Json>, scope = one, name = one) =>
  fc.record<Write>({ kind: fc.constant(kind), namespace: scope, name, fields: maybe(fields) });
const cluster = fc.constant('');
const write = fc.oneof(
  { weight: 3, arbitrary: writeOf('Pod', pod) },
  { weight: 2, arbitrary: writeOf('Secret', plain) },
  writeOf('ConfigMap', plain),
  writeOf('Service', plain),
  writeOf('PersistentVolumeClaim', claim),
  writeOf('PersistentVolume', volume, cluster),
  writeOf('VolumeAttachment', fc.record({ spec: fc.record({ nodeName: node }) }), cluster),
  writeOf('NetworkPolicy', policy),
  writeOf('Namespace', labelled, cluster),
  writeOf('Node', zoned, cluster, node),
);
const step = fc.oneof(
  { weight: 12, arbitrary: fc.record({ writes: fc.array(write, { minLength: 1, maxLength: 4 }) }) },
  { weight: 8, arbitrary: fc.record({ waitMs: fc.constantFrom(1, 1, 5, 150) }) },
  fc.record({ cut: fc.constantFrom(...REPLICAS), notice: fc.boolean() }),
  fc.constant('heal' as const),
) as fc.Arbitrary<Step>;

function operationOf({ kind, namespace, name, fields }: Write) {
  const key = keyOf(kind, name, namespace);
  if (fields === undefined) return { op: 'delete', key } as const;
  const metadata = { ...fields.metadata, name, namespace, resourceVersion: '' };
  const text = JSON.stringify({ ...fields, metadata });
  const revisionOffset = text.indexOf(VERSION) + VERSION.length;
  return { op: 'put', key, value: Buffer.from(text), revisionOffset } as const;
}

const whole = (key: string, object: Json) => `${key} at ${object.metadata.resourceVersion}`;
const reduced = (key: string, { metadata, status }: Json) =>
  `${key} with ${JSON.stringify(metadata.labels)} ${status?.podIP}`;

/** What `name` must hold, one line for each object. */
function viewOf(store: StoreReader, name: string): string {
  const lines = new Map<string, string>();
  const all = (kind: FollowedKind) =>
    [...store.view(prefixOf(kind)).values()].map(({ key, object }) => [key, object as Json]);
  const hold = (key: string): Json => {
    const object = store.get(key)?.object;
    if (object !== undefined) lines.set(key, whole(key, object));
    return object;
  };
  const pods = all('Pod').filter(([, { spec }]) => spec.nodeName === name);
  const policies = all('NetworkPolicy').filter(([, { metadata }]) =>
    pods.some(([, own]) => own.metadata.namespace === metadata.namespace),
  );
  for (const [key, namespace] of all('Namespace')) {
    lines.set(key, reduced(key, namespace));
    const isSelected = policies.some(([, { metadata, spec }]) => {
      const wanted = spec.ingress[0].from[0].namespaceSelector?.matchLabels.team;
      const { name, labels } = namespace.metadata;
      return wanted ? wanted === labels.team : metadata.namespace === name;
    });
    for (const [key, peer] of isSelected ? all('Pod') : []) {
      if (peer.metadata.namespace === namespace.metadata.name && peer.status.podIP) {
        lines.set(key, reduced(key, peer));
      }
    }
  }
  for (const [key, other] of all('Node')) lines.set(key, reduced(key, other));
  hold(keyOf('Node', name));
  for (const [key] of [...all('Service'), ...all('NetworkPolicy')]) hold(key);
  for (const [key, { metadata, spec }] of pods) {
    hold(key);
    const [{ secret }, { persistentVolumeClaim }] = spec.volumes;
    const { namespace } = metadata;
    hold(keyOf('Secret', secret?.secretName, namespace));
    hold(keyOf('ConfigMap', spec.containers[0].envFrom?.[0].configMapRef.name, namespace));
    const used = hold(keyOf('PersistentVolumeClaim', persistentVolumeClaim?.claimName, namespace));
    const bound = used && hold(keyOf('PersistentVolume', used.spec.volumeName));
    if (!bound || bound.spec.claimRef.uid !== used.metadata.uid) continue;
    const { nodeStageSecretRef: reference } = bound.spec.csi;
    hold(keyOf('Secret', reference.name, reference.namespace));
  }
  for (const [key, { metadata }] of all('PersistentVolumeClaim')) {
    if (Object.values(metadata.annotations).includes(name)) hold(key);
  }
  for (const [key, { metadata, spec }] of all('PersistentVolume')) {
    const [local] = spec.nodeAffinity.required.nodeSelectorTerms[0].matchExpressions[0].values;
    if (Object.keys(metadata.annotations).length > 0 && local === name) hold(key);
  }
  for (const [key, { spec }] of all('VolumeAttachment')) if (spec.nodeName === name) hold(key);
  return [...lines.values()].sort().join('\n');
}

function contentsOf(copy: StoreReader): string {
  const objects = [...copy.view('/').values()].filter(({ key }) => !key.startsWith('/skein/'));
  const lineOf = (key: string, object: Json) =>
    (object.metadata.resourceVersion ? whole : reduced)(key, object);
  const lines = objects.map(({ key, object }) => lineOf(key, object));
  return lines.sort().join('\n');
}

/** Returns the faults of a run; `seen` collects the prefixes of what the copies held. */
async function run(steps: readonly Step[], seen: Set<string>): Promise<string[]> {
  const world = new World();
  const { store, network } = world;
  const faults: string[] = [];
  for (const name of REPLICAS) await world.startReplica(name);
  const followers = [];
  for (const name of WORKERS) {
    const { copy } = await world.startWorker(name);
    // From the view that the copy has matched last.
    const views = [''];
    copy.watch('/', undefined, (events) => {
      for (const { object } of events) seen.add(object.key.split('/')[2] ?? '');
      const at = views.indexOf(contentsOf(copy));
      if (at < 0) faults.push(`${name} holds a past view, or none:\n${contentsOf(copy)}`);
      else views.splice(0, at);
    });
    followers.push({ name, copy, views });
  }
  for (const step of steps) {
    if (step === 'heal') network.heal();
    else if ('cut' in step) network.cut([step.cut], WORKERS, step);
    else if ('waitMs' in step) await world.pass(step.waitMs);
    else {
      const byKey = new Map(step.writes.map(operationOf).map((one) => [one.key, one]));
      await store.transact({ checks: [], operations: [...byKey.values()] });
      for (const { name, views } of followers) views.push(viewOf(store, name));
    }
  }
  network.heal();
  for (const { name, copy } of followers) {
    const barrier = (): Promise<void> => copy.readBarrier().catch(barrier);
    await world.finish(barrier());
    if (contentsOf(copy) !== viewOf(store, name)) faults.push(`${name} is behind after a barrier`);
  }
  await world.stop();
  return faults;
}

t.test(
  'copy: it is always the view at one revision, never goes back, and is the newest after a barrier',
  async (t) => {
    const seen = new Set<string>();
    const steps = fc.array(step, { minLength: 60, maxLength: 120 });
    const property = fc.asyncProperty(steps, async (steps) => {
      const [fault] = await run(steps, seen);
      if (fault !== undefined) throw new Error(fault);
    });
    await fc.assert(property, { numRuns: 40, endOnFailure: true });
    const kinds = ['secrets', 'configmaps', 'persistentvolumes', 'volumeattachments', 'pods'];
    t.strictSame(
      kinds.filter((plural) => !seen.has(plural)),
      [],
    );
  },
);
