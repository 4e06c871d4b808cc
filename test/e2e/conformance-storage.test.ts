/** Conformance tests of sig-storage with running pods: each volume from inside a container. */

import { createPrivateKey, X509Certificate } from 'node:crypto';
import type { V1ConfigMap, V1PodSecurityContext, V1Volume } from '@kubernetes/client-node';
import t, { type Test } from 'tap';
import { createAuthority } from '../../src/lib/x509.ts';
import { quantityOf, unitsOf } from '../../src/resources/common/quantity.ts';
import { issued, SIGNER } from '../support/pod-signer.ts';
import { sideBySide } from './conformance/cases.ts';
import { TestCluster, waitFor } from './support/cluster.ts';
import { type PodOptions, script, TestPods } from './support/pods.ts';

const cluster = await TestCluster.start(t, { name: 'conf-storage', nodes: 1 });
const pods = await TestPods.start(t, cluster, 'storage');
const { core, namespace } = pods;

const test = sideBySide(t, 8);

type Item = { readonly key: string; readonly path: string; readonly mode?: number };
type Source = {
  readonly name: string;
  readonly items?: Item[];
  readonly defaultMode?: number;
  readonly optional?: boolean;
};
type Data = Record<string, string>;
/** A kind of object whose keys are mounted as files. */
type Kind = {
  readonly volume: (source: Source) => Omit<V1Volume, 'name'>;
  readonly create: (name: string, data: Data) => Promise<unknown>;
  readonly replace: (name: string, data: Data) => Promise<unknown>;
  readonly remove: (name: string) => Promise<unknown>;
};

const DATA: Data = { 'data-1': 'value-1', 'data-2': 'value-2' };

const configMaps: Kind = {
  volume: (source) => ({ configMap: source }),
  create: (name, data) =>
    core.createNamespacedConfigMap({ namespace, body: { metadata: { name }, data } }),
  replace: (name, data) =>
    core.replaceNamespacedConfigMap({ namespace, name, body: { metadata: { name }, data } }),
  remove: (name) => core.deleteNamespacedConfigMap({ namespace, name }),
};
const secrets: Kind = {
  volume: ({ name, ...source }) => ({ secret: { secretName: name, ...source } }),
  create: (name, stringData) =>
    core.createNamespacedSecret({ namespace, body: { metadata: { name }, stringData } }),
  replace: (name, stringData) =>
    core.replaceNamespacedSecret({ namespace, name, body: { metadata: { name }, stringData } }),
  remove: (name) => core.deleteNamespacedSecret({ namespace, name }),
};
const projected = (kind: Kind, field: 'configMap' | 'secret'): Kind => ({
  ...kind,
  volume: ({ defaultMode, ...source }) => ({
    projected: {
      ...(defaultMode === undefined ? {} : { defaultMode }),
      sources: [{ [field]: source }],
    },
  }),
});
const KINDS: Readonly<Record<string, Kind>> = {
  'configMap volume': configMaps,
  'secret volume': secrets,
  'projected configMap': projected(configMaps, 'configMap'),
  'projected secret': projected(secrets, 'secret'),
};

/** Volumes of one source: the file to check, with its mode and content. */
type FileRow = Omit<Source, 'name'> & { readonly file: string; readonly expected: string };

const AT_PATH = { key: 'data-2', path: 'path/to/data-2' };
const FOR_ROOT: Readonly<Record<string, FileRow>> = {
  'a key is a file of mode 0644': { file: 'data-1', expected: '644 value-1' },
  'defaultMode is the mode of the files': {
    defaultMode: 0o400,
    file: 'data-1',
    expected: '400 value-1',
  },
  'an item is a file at its path': {
    items: [AT_PATH],
    file: AT_PATH.path,
    expected: '644 value-2',
  },
  'an item can have a mode of its own': {
    items: [{ ...AT_PATH, mode: 0o400 }],
    file: AT_PATH.path,
    expected: '400 value-2',
  },
  'a second volume shows the same': { file: 'data-1', expected: '644 value-1' },
};
const FOR_OTHERS: Readonly<Record<string, FileRow>> = {
  'who is not root reads a key': { file: 'data-1', expected: '644 value-1' },
  'who is not root reads an item at its path': {
    items: [AT_PATH],
    file: AT_PATH.path,
    expected: '644 value-2',
  },
};
const FOR_A_GROUP: Readonly<Record<string, FileRow>> = {
  'mode 0440 lets the fsGroup read': {
    defaultMode: 0o440,
    file: 'data-1',
    expected: '440 value-1',
  },
};
const READERS: readonly (readonly [Readonly<Record<string, FileRow>>, V1PodSecurityContext])[] = [
  [FOR_ROOT, {}],
  [FOR_OTHERS, { runAsUser: 1000 }],
  [FOR_A_GROUP, { runAsUser: 1000, fsGroup: 1001 }],
];

/** Mounts each volume at /volumes/<name>. */
function mounted(volumes: readonly V1Volume[]) {
  return volumes.map(({ name }) => ({ name, mountPath: `/volumes/${name}` }));
}

/** Runs a pod with one volume per row; returns its view of the rows' files. */
async function filesSeen(
  t: Test,
  rows: readonly (readonly [string, FileRow])[],
  how: { readonly kind: Kind; readonly source: string; readonly options: PodOptions },
): Promise<Record<string, string>> {
  const volumes = rows.map(([, { file: _file, expected: _expected, ...source }], index) => ({
    name: `v${index}`,
    ...how.kind.volume({ name: how.source, ...source }),
  }));
  const look = rows.map(([, { file }], index) => {
    const path = `/volumes/v${index}/${file}`;
    return `echo "$(stat -L -c %a ${path}) $(cat ${path})"`;
  });
  const main = script(look.join('\n'), { volumeMounts: mounted(volumes) });
  const lines = (await pods.output(t, main, { volumes, ...how.options })).split('\n');
  return Object.fromEntries(rows.map(([claim], index) => [claim, lines[index] ?? '']));
}

for (const [title, kind] of Object.entries(KINDS)) {
  const prefix = title.toLowerCase().replace(' ', '-');

  test(`${title}: files have their places, modes and readers`, async (t) => {
    const source = `${prefix}-files`;
    await kind.create(source, DATA);
    for (const [rows, securityContext] of READERS) {
      const entries = Object.entries(rows);
      const seen = await filesSeen(t, entries, { kind, source, options: { securityContext } });
      t.strictSame(seen, Object.fromEntries(entries.map(([claim, row]) => [claim, row.expected])));
    }
  });

  test(`${title}: a running pod sees objects come, change and go`, async (t) => {
    const [created, updated, deleted] = ['created', 'updated', 'deleted'].map(
      (name) => `${prefix}-${name}`,
    ) as [string, string, string];
    await kind.create(updated, DATA);
    await kind.create(deleted, DATA);
    const volumes = [created, updated, deleted].map((name) => ({
      name,
      ...kind.volume({ name, optional: true }),
    }));
    const look = volumes.map(
      ({ name }) => `$(cat /volumes/${name}/data-1 2>/dev/null || echo none)`,
    );
    const main = script(`while :; do echo "${look.join(' ')}"; sleep 0.2; done`, {
      volumeMounts: mounted(volumes),
    });
    const pod = await pods.create(t, main, { volumes });
    await pod.says(/^none value-1 value-1$/m);
    await kind.create(created, DATA);
    await kind.replace(updated, { 'data-1': 'value-3' });
    await kind.remove(deleted);
    t.match(await pod.says(/^value-1 value-3 none$/m), /none\n$/);
  });
}

test('configMap volume: text and binary data are files with exact content', async (t) => {
  const bytes = Buffer.from([0xff, 0x00, 0xfe, 0x0a, 0x80]);
  const body: V1ConfigMap = {
    metadata: { name: 'binary' },
    data: { text: 'one\ntwo' },
    binaryData: { bytes: bytes.toString('base64') },
  };
  await core.createNamespacedConfigMap({ namespace, body });
  const volumes = [{ name: 'v', configMap: { name: 'binary' } }];
  const look = 'cat /volumes/v/text; echo; busybox xxd -p /volumes/v/bytes';
  const seen = await pods.output(t, script(look, { volumeMounts: mounted(volumes) }), { volumes });
  t.equal(seen, `one\ntwo\n${bytes.toString('hex')}\n`);
});

test('secret volume: it is that of the pod’s own namespace', async (t) => {
  const elsewhere = 'storage-elsewhere';
  const metadata = { name: 'same-name' };
  await core.createNamespace({ body: { metadata: { name: elsewhere } } });
  await core.createNamespacedSecret({
    namespace: elsewhere,
    body: { metadata, stringData: { 'data-1': 'of another namespace' } },
  });
  await secrets.create(metadata.name, DATA);
  const volumes = [{ name: 'v', secret: { secretName: metadata.name } }];
  const look = script('cat /volumes/v/data-1', { volumeMounts: mounted(volumes) });
  t.equal(await pods.output(t, look, { volumes }), 'value-1');
});

const MEDIA: readonly V1Volume[] = [
  { name: 'disk', emptyDir: {} },
  { name: 'memory', emptyDir: { medium: 'Memory' } },
];
/**
 * Writes a file of each mode into each volume; prints its mode and content, then the directory and
 * its file system.
 */
const WRITE_FILES = `
for medium in disk memory; do
  cd /volumes/$medium
  for mode in 644 666 777; do
    echo content > file; chmod $mode file
    echo "$medium: $(stat -c %a file) $(cat file)"
    rm file
  done
  echo "$medium: directory $(stat -c %a .) $(grep -q "^tmpfs /volumes/$medium " /proc/mounts && echo tmpfs || echo other)"
done`;
const FILES_WRITTEN = `disk: 644 content
disk: 666 content
disk: 777 content
disk: directory 777 other
memory: 644 content
memory: 666 content
memory: 777 content
memory: directory 1777 tmpfs
`;

for (const [user, securityContext] of Object.entries({ root: {}, others: { runAsUser: 1001 } })) {
  test(`emptyDir: ${user} can write files of every mode, on disk and in memory`, async (t) => {
    const main = script(WRITE_FILES, { volumeMounts: mounted(MEDIA) });
    // Upstream's pods name a level, also on nodes without SELinux.
    const seLinuxOptions = { level: 's0' };
    const options = {
      volumes: [...MEDIA],
      securityContext: { ...securityContext, seLinuxOptions },
    };
    t.equal(await pods.output(t, main, options), FILES_WRITTEN);
  });
}

test('emptyDir: containers of a pod share it', async (t) => {
  const volumes = [{ name: 'shared', emptyDir: {} }];
  const volumeMounts = mounted(volumes);
  const reader = 'until cat /volumes/shared/word 2>/dev/null; do sleep 0.1; done';
  const containers = [
    script(reader, { volumeMounts }),
    script('echo hello > /tmp/word; cp /tmp/word /volumes/shared/word', {
      name: 'writer',
      volumeMounts,
    }),
  ];
  const pod = await pods.create(t, containers, { volumes });
  t.equal(await pod.says(/hello/), 'hello\n');
});

/** Pods, and volumes of each. */
const RACE = { pods: 5, volumes: 50 };

test('wrapper volumes: many configMaps in many pods are set up without a race', async (t) => {
  const volumes = Array.from({ length: RACE.volumes }, (_, index) => `racing-${index}`).map(
    (name) => ({ name, configMap: { name, items: [{ key: 'data-1', path: 'data-1' }] } }),
  );
  await Promise.all(volumes.map(({ name }) => configMaps.create(name, { 'data-1': name })));
  const look = script('for f in /volumes/*/data-1; do cat $f; echo; done | wc -l', {
    volumeMounts: mounted(volumes),
  });
  const seen = Array.from({ length: RACE.pods }, () => pods.output(t, look, { volumes }));
  t.strictSame(await Promise.all(seen), Array(RACE.pods).fill(`${RACE.volumes}\n`));
});

test('wrapper volumes: a secret and a configMap do not disturb each other', async (t) => {
  await configMaps.create('neighbour', { word: 'map' });
  await secrets.create('neighbour', { word: 'secret' });
  const volumes = [
    { name: 'map', configMap: { name: 'neighbour' } },
    { name: 'secret', secret: { secretName: 'neighbour' } },
  ];
  const look = 'echo $(cat /volumes/map/word) $(cat /volumes/secret/word)';
  const seen = await pods.output(t, script(look, { volumeMounts: mounted(volumes) }), { volumes });
  t.equal(seen, 'map secret\n');
});

const resource = (path: string, resource: string, divisor: string) => ({
  path,
  resourceFieldRef: { containerName: 'main', resource, divisor },
});
const DOWNWARD_ITEMS = [
  { path: 'name', fieldRef: { fieldPath: 'metadata.name' } },
  { path: 'mode', fieldRef: { fieldPath: 'metadata.name' }, mode: 0o400 },
  resource('cpu-limit', 'limits.cpu', '1m'),
  resource('cpu-request', 'requests.cpu', '1m'),
  resource('memory-limit', 'limits.memory', '1Mi'),
  resource('memory-request', 'requests.memory', '1Mi'),
];
const LIVE_ITEMS = [
  { path: 'labels', fieldRef: { fieldPath: 'metadata.labels' } },
  { path: 'annotations', fieldRef: { fieldPath: 'metadata.annotations' } },
];
const DOWNWARD = {
  'downwardAPI volume': (items: object[], defaultMode?: number) => ({
    downwardAPI: { items, ...(defaultMode === undefined ? {} : { defaultMode }) } as object,
  }),
  'projected downwardAPI': (items: object[], defaultMode?: number) => ({
    projected: {
      sources: [{ downwardAPI: { items } }],
      ...(defaultMode === undefined ? {} : { defaultMode }),
    } as object,
  }),
};
const SHOW = 'cd /volumes/v; for f in *; do echo "$f $(stat -L -c %a $f) $(cat $f)"; done';

for (const [title, volumeOf] of Object.entries(DOWNWARD)) {
  test(`${title}: files show the pod's name, and what its container requests and may use`, async (t) => {
    const volumes = [{ name: 'v', ...volumeOf(DOWNWARD_ITEMS) }];
    const resources = {
      requests: { cpu: '250m', memory: '32Mi' },
      limits: { cpu: '1250m', memory: '64Mi' },
    };
    const main = script(SHOW, { resources, volumeMounts: mounted(volumes) });
    const pod = await pods.create(t, main, { volumes });
    await pod.until('its end', ({ status }) => status?.phase === 'Succeeded');
    t.strictSame((await pod.log()).trim().split('\n'), [
      'cpu-limit 644 1250',
      'cpu-request 644 250',
      'memory-limit 644 64',
      'memory-request 644 32',
      `mode 400 ${pod.name}`,
      `name 644 ${pod.name}`,
    ]);
  });

  test(`${title}: without limits, files show what the node can allocate`, async (t) => {
    const items = DOWNWARD_ITEMS.filter(({ path }) => path.endsWith('-limit'));
    const volumes = [{ name: 'v', ...volumeOf(items, 0o400) }];
    const seen = await pods.output(t, script(SHOW, { volumeMounts: mounted(volumes) }), {
      volumes,
    });
    const { status } = await core.readNode({ name: cluster.hosts[0] ?? '' });
    const { cpu = '', memory = '' } = status?.allocatable ?? {};
    const memoryMi = Math.ceil(unitsOf(quantityOf(memory)) / 2 ** 20);
    const cpuMilli = cpu.endsWith('m') ? Number.parseInt(cpu, 10) : Number(cpu) * 1000;
    t.equal(seen, `cpu-limit 400 ${cpuMilli}\nmemory-limit 400 ${memoryMi}\n`);
  });

  test(`${title}: files follow the labels and annotations of a running pod`, async (t) => {
    const volumes = [{ name: 'v', ...volumeOf(LIVE_ITEMS) }];
    const look = 'echo $(cat /volumes/v/labels) $(cat /volumes/v/annotations)';
    const main = script(`while :; do ${look}; sleep 0.2; done`, { volumeMounts: mounted(volumes) });
    const first = { labels: { color: 'red' }, annotations: { builder: 'bar' } };
    const pod = await pods.create(t, main, { volumes, ...first });
    await pod.says(/^color="red" .*builder="bar"/m);
    await pod.patch({ metadata: { labels: { color: 'blue' }, annotations: { builder: 'foo' } } });
    t.match(await pod.says(/^color="blue" .*builder="foo"/m), 'red');
  });
}

test('projected volume: a secret, a configMap and the downward API share one', async (t) => {
  await configMaps.create('all-in-one', { map: 'from a map' });
  await secrets.create('all-in-one', { secret: 'from a secret' });
  const sources = [
    { configMap: { name: 'all-in-one' } },
    { secret: { name: 'all-in-one' } },
    { downwardAPI: { items: DOWNWARD_ITEMS.slice(0, 1) } },
  ];
  const volumes = [{ name: 'v', projected: { sources } }];
  const seen = await pods.output(t, script(SHOW, { volumeMounts: mounted(volumes) }), { volumes });
  t.match(seen, /^map 644 from a map\nname 644 pod-\d+\nsecret 644 from a secret\n$/);
});

test('subPath: one file of each kind of volume can be mounted alone, also over another', async (t) => {
  await configMaps.create('parts', { part: 'of a map' });
  await secrets.create('parts', { part: 'of a secret' });
  const downward = { items: [{ path: 'in/part', fieldRef: { fieldPath: 'metadata.namespace' } }] };
  const items = [{ key: 'part', path: 'in/part' }];
  const subPaths = { map: 'part', secret: 'part', downward: 'in/part', projected: 'in/part' };
  const volumes = [
    { name: 'map', configMap: { name: 'parts' } },
    { name: 'secret', secret: { secretName: 'parts' } },
    { name: 'downward', downwardAPI: downward },
    { name: 'projected', projected: { sources: [{ configMap: { name: 'parts', items } }] } },
  ];
  const volumeMounts = [
    ...Object.entries(subPaths).map(([name, subPath]) => ({
      name,
      mountPath: `/parts/${name}`,
      subPath,
    })),
    { name: 'map', mountPath: '/etc/resolv.conf', subPath: 'part' },
  ];
  const look = 'for f in /parts/* /etc/resolv.conf; do echo "$f $(cat $f)"; done';
  t.strictSame((await pods.output(t, script(look, { volumeMounts }), { volumes })).split('\n'), [
    ...['/parts/downward storage', '/parts/map of a map', '/parts/projected of a map'],
    ...['/parts/secret of a secret', '/etc/resolv.conf of a map', ''],
  ]);
});

test('projected podCertificate: a pod waits for its signer, and reads key and trust', async (t) => {
  const authority = await createAuthority();
  const trustBundle = `${authority.certificatePem}\n`;
  const bundle = {
    apiVersion: 'certificates.k8s.io/v1',
    kind: 'ClusterTrustBundle',
    metadata: { name: 'example.com:pods:1' },
    spec: { signerName: SIGNER, trustBundle },
  };
  await cluster.kubectl(['create', '-f', '-'], { input: JSON.stringify(bundle) });
  const trust = (signerName: string, path: string) => ({
    clusterTrustBundle: { signerName, labelSelector: {}, path },
  });
  const sources = [
    { podCertificate: { signerName: SIGNER, keyType: 'ECDSAP256', credentialBundlePath: 'own' } },
    trust(SIGNER, 'peers'),
    trust('kubernetes.io/kube-apiserver-serving', 'api'),
    { configMap: { name: 'kube-root-ca.crt' } },
  ];
  const volumes = [{ name: 'v', projected: { sources } }];
  const look = `cd /volumes/v; stat -L -c '%a %u' own; grep -c '^tmpfs /volumes/v ' /proc/mounts
for f in own peers api ca.crt; do echo =====; cat $f; done`;
  const options = { volumes, securityContext: { runAsUser: 1000 } };
  const pod = await pods.create(t, script(look, { volumeMounts: mounted(volumes) }), options);
  const kubectl = (...args: string[]) => cluster.kubectl(['-n', namespace, ...args]);
  await waitFor('the event of the wait', async () =>
    (await kubectl('get', 'events')).includes(`waits for the signer ${SIGNER}`),
  );
  const [request] = JSON.parse(await kubectl('get', 'podcertificaterequests', '-o', 'json')).items;
  const patch = JSON.stringify({ status: await issued(authority, request, Date.now()) });
  const target = `podcertificaterequest/${request.metadata.name}`;
  await kubectl('patch', target, '--subresource=status', '--type=merge', '-p', patch);
  await pod.until('its end', ({ status }) => status?.phase === 'Succeeded');
  const [facts, own = '', peers, api = '', rootCa = ''] = (await pod.log()).split('=====\n');
  t.strictSame([facts, peers], ['600 1000\n1\n', trustBundle]);
  const leaf = new X509Certificate(own);
  t.equal(leaf.subjectAltName, `URI:spiffe://test/${namespace}/${pod.name}`);
  t.ok(leaf.checkPrivateKey(createPrivateKey(own)));
  t.equal(new X509Certificate(api).fingerprint256, new X509Certificate(rootCa).fingerprint256);
});
