/** The pure parts of static pods: manifests, the desired set and mirror pods. */

import { basename } from 'node:path';
import t from 'tap';
import type { Pod } from '../../../../../agents/common/kinds.ts';
import {
  compareStatic,
  isStatic,
  MIRROR_ANNOTATION,
  type StaticState,
  staticState,
} from '../../../../../agents/node/pods/common/static-pods.ts';
import { readManifests } from '../../../../../agents/node/pods/static/directory.ts';
import { readManifest } from '../../../../../agents/node/pods/static/manifest.ts';
import { decideMirror, mirrorOf } from '../../../../../agents/node/pods/static/mirrors.ts';
import { savedForms } from '../../../../support/saved-forms.ts';
import { testdir } from '../../../../support/testdir.ts';

const source = { path: '/m/web.yaml', nodeName: 'node-a', seenAt: '2026-01-01T00:00:00Z' };
const YAML = `
apiVersion: v1
kind: Pod
metadata: {name: web, namespace: kube-system, labels: {app: web}}
spec:
  containers:
  - {name: main, image: 'app:1'}
`;

function podOf(text: string, from: Partial<typeof source> = {}): Pod {
  const read = readManifest(text, { ...source, ...from });
  if (read.kind === 'invalid') throw new Error(read.message);
  return read.pod;
}

t.test('manifest: a pod gets the node’s suffix, nodeName and a hashed uid', async (t) => {
  const pod = podOf(YAML);
  const uid = pod.metadata.uid ?? '';
  t.match(uid, /^[0-9a-f]{32}$/);
  t.ok(isStatic(pod));
  t.match(pod, {
    metadata: {
      name: 'web-node-a',
      namespace: 'kube-system',
      labels: { app: 'web' },
      annotations: {
        'kubernetes.io/config.hash': uid,
        'kubernetes.io/config.source': 'file',
        'kubernetes.io/config.seen': source.seenAt,
      },
    },
    spec: {
      nodeName: 'node-a',
      restartPolicy: 'Always',
      tolerations: [{ operator: 'Exists', effect: 'NoExecute' }],
    },
  });
  const json = JSON.stringify({
    apiVersion: 'v1',
    kind: 'Pod',
    metadata: { name: 'web', namespace: 'kube-system', labels: { app: 'web' } },
    spec: { containers: [{ name: 'main', image: 'app:1' }] },
  });
  t.equal(podOf(json).metadata.uid, uid, 'JSON says the same');
  t.equal(podOf(`# a remark\n${YAML}`).metadata.uid, uid, 'a comment does not change the uid');
  t.not(podOf(YAML.replace('app:1', 'app:2')).metadata.uid, uid);
  t.not(podOf(YAML, { path: '/m/other.yaml' }).metadata.uid, uid);
  t.not(podOf(YAML, { nodeName: 'node-b' }).metadata.uid, uid);
});

t.test('manifest: YAML is parsed as Kubernetes parses it', async (t) => {
  const volume =
    '  volumes: [{name: v, emptyDir: {}}, {name: d, downwardAPI: {defaultMode: 0400}}]\n';
  t.match(podOf(YAML + volume).spec.volumes, [
    { name: 'v' },
    { downwardAPI: { defaultMode: 0o400 } },
  ]);
});

t.test('manifest: an invalid pod is rejected with the reason', async (t) => {
  const spec = (more: string) => YAML.replace('spec:', `spec:\n  ${more}`);
  const table: readonly (readonly [text: string, message: RegExp])[] = [
    ['', /^expected one Pod of apiVersion v1, got neither apiVersion nor kind$/],
    ['<html>', /^expected one Pod/],
    ['a: [', /^line 1: invalid YAML/],
    [YAML.replace('kind: Pod', 'kind: Job'), /^expected one Pod of apiVersion v1, got Job of v1$/],
    [`${YAML}---${YAML}`, /^line 8: a second YAML document/],
    [YAML.replace('name: web,', ''), /^metadata.name: Required value/],
    ['{apiVersion: v1, kind: Pod}', /^metadata.name: Required value/],
    ['{apiVersion: v1, kind: Pod, metadata: {name: a}}', /spec.containers: Required value/],
    [
      YAML.replace('name: main', 'name: Main'),
      /^invalid pod: .*spec.containers\[0\].name: Invalid/,
    ],
    [YAML.replace("image: 'app:1'", 'image: [1]'), /image/],
    [spec('serviceAccountName: robot'), /^static pods may not reference serviceaccounts$/],
    [spec('imagePullSecrets: [{name: a}]'), /^static pods may not reference secrets$/],
    [spec('volumes: [{name: v, configMap: {name: a}}]'), /may not reference configmaps$/],
    [
      spec('volumes: [{name: v, persistentVolumeClaim: {claimName: a}}]'),
      /may not reference persistentvolumeclaims$/,
    ],
  ];
  for (const [text, message] of table) {
    t.match(readManifest(text, source), { kind: 'invalid', message }, String(message));
  }
});

t.test('static pods: a changed pod waits for its predecessor', async (t) => {
  const old = podOf(YAML);
  const changed = podOf(YAML.replace('app:1', 'app:2'));
  const other: Pod = { metadata: { name: 'x', uid: 'a-b' }, spec: { containers: [] } };
  t.same(compareStatic([old], [other]), { start: [old], end: [] });
  t.same(compareStatic([old], [old, other]), { start: [], end: [] });
  t.same(compareStatic([changed], [old]), { start: [], end: [old] });
  t.same(compareStatic([changed], []), { start: [changed], end: [] });
  t.same(
    compareStatic([], [old, other]),
    { start: [], end: [old] },
    'others are none of its business',
  );
  const key = 'kube-system/web-node-a';
  t.same(staticState([old], [], key), { kind: 'wanted', pod: old });
  t.same(staticState([], [old], key), { kind: 'unsettled' }, 'it still ends');
  t.same(staticState(undefined, [], key), { kind: 'unsettled' }, 'the manifests are not read yet');
  t.same(staticState([], [other], key), { kind: 'none' });
});

t.test('mirror pods: are created and deleted to match static pods', async (t) => {
  const pod = podOf(YAML);
  const mirror = mirrorOf(pod, 'node-uid');
  t.equal(mirror.metadata.uid, undefined, 'the API gives it one');
  t.equal(mirror.metadata.annotations?.[MIRROR_ANNOTATION], pod.metadata.uid);
  t.match(mirror.metadata.ownerReferences, [{ kind: 'Node', name: 'node-a', uid: 'node-uid' }]);
  const stale = mirrorOf(podOf(YAML.replace('app:1', 'app:2')), 'node-uid');
  const deleted = { ...mirror, metadata: { ...mirror.metadata, deletionTimestamp: 'now' } };
  const foreign: Pod = { metadata: { name: 'web-node-a' }, spec: { containers: [] } };
  const wanted: StaticState = { kind: 'wanted', pod };
  const table: readonly (readonly [string, StaticState, Pod | undefined, string])[] = [
    ['a pod without one gets it', wanted, undefined, 'create'],
    ['one that is right stays', wanted, mirror, 'none'],
    ['one of an earlier manifest goes', wanted, stale, 'delete'],
    ['a terminating mirror pod is deleted immediately', wanted, deleted, 'delete'],
    ['a pod of the API is left alone', wanted, foreign, 'name-taken'],
    ['also when no static pod has its name', { kind: 'none' }, foreign, 'none'],
    ['one without a pod goes', { kind: 'none' }, mirror, 'delete'],
    ['but not while the pod ends', { kind: 'unsettled' }, mirror, 'none'],
    ['nothing where nothing is', { kind: 'none' }, undefined, 'none'],
  ];
  for (const [claim, state, shown, step] of table) t.equal(decideMirror(state, shown), step, claim);
});

t.test('manifest: an unknown field is named with the one that was meant', async (t) => {
  t.match(readManifest(YAML.replace('name: main', 'name: main, comand: [a]'), source), {
    kind: 'pod',
    warning: 'unknown field "spec.containers[0].comand" (did you mean command?)',
  });
  t.match(readManifest(YAML.replace('containers', 'container'), source), {
    kind: 'invalid',
    message: /did you mean containers\?.*spec\.containers: Required/,
  });
});

t.test('manifest: fields without effect are named as the API names them', async (t) => {
  const fields = 'spec:\n  securityContext: {seLinuxChangePolicy: MountOption}';
  t.match(readManifest(YAML.replace('spec:', fields), source), {
    fieldWarnings: [/^spec.securityContext.seLinuxChangePolicy: /],
  });
  const plain = readManifest(YAML, { ...source, nodeName: 'a.example.com' });
  t.same(plain.kind === 'pod' && plain.fieldWarnings, []);
});

t.test('manifest: every saved form is the same pod, and backup copies are none', async (t) => {
  const leftovers = [
    '#a.yaml#',
    'a.yaml~',
    'a.bak',
    'a.yaml.dpkg-old',
    'a.yaml.save.1',
    'a.yml-2026',
  ];
  const others = ['a', 'a.yaml.txt', 'a.json.yaml', 'old.yaml', 'bak'];
  const forms = savedForms(`${YAML}---\n`).map(([name, bytes]) => [`${name}.yaml`, bytes]);
  const folder = testdir(
    t,
    Object.fromEntries([...forms, ...[...leftovers, ...others].map((name) => [name, YAML])]),
  );
  const files = await readManifests(folder);
  const refused = files.flatMap((file) => ('problem' in file ? basename(file.path) : []));
  t.strictSame(refused, leftovers.sort());
  for (const file of files) if ('text' in file) t.strictSame(podOf(file.text), podOf(YAML));
  t.match(await readManifests(`${folder}/a.bak`), [{ text: YAML }], 'unless it is named itself');
});

t.test('manifest: a rule that an earlier release lacked is only a warning', async (t) => {
  t.match(readManifest(`${YAML}  hostNetwork: true\n  hostnameOverride: till\n`, source), {
    kind: 'pod',
    fieldWarnings: [/hostnameOverride: Forbidden/],
  });
});
