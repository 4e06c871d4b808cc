/** Atomic writes, payloads, tokens, subPath and hostPath. */

import {
  chmod,
  lstat,
  readdir,
  readFile,
  readlink,
  realpath,
  symlink,
  writeFile,
} from 'node:fs/promises';
import { join } from 'node:path';
import t from 'tap';
import type { Pod } from '../../../../../agents/common/kinds.ts';
import type { TokenRequest } from '../../../../../agents/node/pods/ports.ts';
import { writeAtomically } from '../../../../../agents/node/pods/volumes/atomic-writer.ts';
import { hugePageSize, setUpEmptyDir } from '../../../../../agents/node/pods/volumes/empty-dir.ts';
import { checkHostPath } from '../../../../../agents/node/pods/volumes/file-work.ts';
import type { Mounter } from '../../../../../agents/node/pods/volumes/mounter.ts';
import { mountsOf } from '../../../../../agents/node/pods/volumes/mounts.ts';
import { payloadOf } from '../../../../../agents/node/pods/volumes/payload.ts';
import { TokenManager } from '../../../../../agents/node/pods/volumes/tokens.ts';
import { testdir } from '../../../../support/testdir.ts';
import { VirtualClock } from '../../../../support/virtual-clock.ts';
import { pod } from '../support/records.ts';
import {
  directory,
  fields,
  memoryMounter,
  mounting,
  nodeVolumes,
  Objects,
  signal,
} from '../support/volumes.ts';

const file = (text: string, mode = 0o644) => ({ data: Buffer.from(text), mode });

t.test('volumes: a write swaps all files atomically', async (t) => {
  const path = await directory();
  t.equal(
    await writeAtomically(
      path,
      new Map([
        ['a', file('1')],
        ['dir/b', file('2', 0o400)],
      ]),
    ),
    true,
  );
  t.equal(await readFile(join(path, 'a'), 'utf8'), '1');
  t.equal(await readFile(join(path, 'dir/b'), 'utf8'), '2');
  t.equal((await lstat(join(path, '..data/dir/b'))).mode & 0o777, 0o400);
  t.equal(await readlink(join(path, 'a')), '..data/a');
  const first = await readlink(join(path, '..data'));
  t.equal(await writeAtomically(path, new Map([['c', file('3')]])), true);
  t.not(await readlink(join(path, '..data')), first);
  t.same(
    (await readdir(path)).filter((name) => !name.startsWith('..')),
    ['c'],
  );
  t.equal((await readdir(path)).length, 3, 'the old contents are gone');
});

t.test('volumes: the same contents are not written again', async (t) => {
  const path = await directory();
  const payload = new Map([['a', file('1')]]);
  await writeAtomically(path, payload);
  const before = await readlink(join(path, '..data'));
  t.equal(await writeAtomically(path, payload), false);
  t.equal(await readlink(join(path, '..data')), before);
  t.equal(await writeAtomically(path, new Map([['a', file('1', 0o600)]])), true);
});

t.test('volumes: keys, items, modes and missing parts of ConfigMaps and Secrets', async (t) => {
  const objects = new Objects();
  objects.put(
    'map',
    { a: 'alpha' },
    { binaryData: { b: Buffer.from([0, 255]).toString('base64') } },
  );
  const build = (source: object, spec: Partial<Pod['spec']> = {}) =>
    payloadOf(
      { fields: fields(pod(spec)), objects, tokens: new Map() },
      { name: 'v', configMap: { name: 'map', ...source } },
    );
  const all = build({ defaultMode: 0o400 });
  t.equal(all.kind, 'built');
  if (all.kind !== 'built') return;
  t.same([...all.payload.keys()], ['a', 'b']);
  t.same(all.payload.get('b'), { data: Buffer.from([0, 255]), mode: 0o400 });
  t.match(build({ items: [{ key: 'a', path: 'x/y', mode: 0o600 }] }), {
    kind: 'built',
    payload: new Map([['x/y', { mode: 0o600 }]]),
  });
  t.match(build({ items: [{ key: 'none', path: 'x' }] }), {
    message: 'references non-existent config key: none',
  });
  t.match(build({ items: [{ key: 'a', path: '../x' }] }), { kind: 'missing' });
  t.match(build({ name: 'absent' }), { message: 'configmap "absent" not found' });
  t.match(build({ name: 'absent', optional: true }), { kind: 'built' });
  const grouped = build({}, { securityContext: { fsGroup: 1001 } });
  if (grouped.kind === 'built') t.match(grouped.payload.get('a'), { gid: 1001, mode: 0o644 });
});

t.test('volumes: only the pod’s user can read a token', async (t) => {
  const context = (of: Pod) => ({
    fields: fields(of),
    objects: new Objects(),
    tokens: new Map([['token', 'secret']]),
  });
  const volume = {
    name: 'v',
    projected: { defaultMode: 0o644, sources: [{ serviceAccountToken: { path: 'token' } }] },
  };
  const of = (spec: Partial<Pod['spec']>) => {
    const result = payloadOf(context(pod(spec)), volume);
    return result.kind === 'built' ? result.payload.get('token') : undefined;
  };
  t.match(of({}), { mode: 0o644 });
  t.match(of({ securityContext: { runAsUser: 1000 } }), { mode: 0o600, uid: 1000 });
  t.match(of({ securityContext: { fsGroup: 7 } }), { mode: 0o640, gid: 7 });
  const securityContext = { runAsUser: 1000, fsGroup: 7 };
  t.match(of({ securityContext }), { mode: 0o640, uid: 1000, gid: 7 });
  const initContainers = [{ name: 'other', securityContext: { runAsUser: 1001 } }];
  t.equal(of({ securityContext, initContainers })?.uid, undefined, 'two users: root owns it');
});

t.test('volumes: a token is replaced when the signing key has changed', async (t) => {
  let key = 'old';
  const keeper = new TokenManager(
    { keyId: () => key, create: async () => ({ token: `of ${key}`, expiresAtMs: 3_600_000 }) },
    new VirtualClock(0),
  );
  const token = async () => (await keeper.tokenFor(pod(), { key: 'token' }, signal)).token;
  t.equal(await token(), 'of old');
  key = 'new';
  t.equal(await token(), 'of new');
});

t.test('volumes: tokens are refreshed in time, and kept if that fails', async (t) => {
  const clock = new VirtualClock();
  const requests: TokenRequest[] = [];
  let failing = false;
  const keeper = new TokenManager(
    {
      create: async (request) => {
        if (failing) throw new Error('the API is away');
        requests.push(request);
        const expiresAtMs = clock.nowMs() + request.expirationSeconds * 1000;
        return { token: `t${requests.length}`, expiresAtMs };
      },
    },
    clock,
  );
  const volume = {
    name: 'v',
    projected: { sources: [{ serviceAccountToken: { path: 'token', expirationSeconds: 1000 } }] },
  };
  const token = async () => (await keeper.tokensFor(pod(), volume, signal)).get('token');
  t.equal(await token(), 't1');
  clock.advance(790_000);
  t.equal(await token(), 't1');
  clock.advance(20_000);
  t.equal(await token(), 't2');
  failing = true;
  clock.advance(900_000);
  t.equal(await token(), 't2', 'still valid');
  clock.advance(200_000);
  await t.rejects(token(), { message: 'the API is away' });
  t.match(requests[0], { serviceAccount: 'default', pod: { name: 'web', uid: 'uid-1' } });
});

t.test('volumes: setup, refresh and teardown leave nothing behind', async (t) => {
  const { volumes, objects } = await nodeVolumes();
  const of = mounting(
    pod({
      volumes: [
        { name: 'map', configMap: { name: 'map', optional: true } },
        { name: 'empty', emptyDir: {} },
        {
          name: 'labels',
          downwardAPI: { items: [{ path: 'l', fieldRef: { fieldPath: 'metadata.labels' } }] },
        },
        { name: 'memory', emptyDir: { medium: 'Memory' } },
      ],
    }),
  );
  t.same(await volumes.setUp(fields(of), signal), { kind: 'ready' });
  const names = ['map', 'empty', 'labels', 'memory'];
  const places = names.map((name) => volumes.mountedVolume('uid-1', name)?.path);
  const at = (index: number) => places[index] ?? '';
  const modes = await Promise.all(places.map(async (place = '') => (await lstat(place)).mode));
  const sticky = 0o1777;
  t.same(
    modes.map((mode) => mode & 0o7777),
    [0o777, 0o777, sticky, sticky],
    'in memory as in any tmpfs',
  );
  t.same(
    (await readdir(at(0))).filter((name) => !name.startsWith('..')),
    [],
  );
  objects.put('map', { k: 'v' });
  await volumes.refresh(fields(of), signal);
  t.equal(await readFile(join(at(0), 'k'), 'utf8'), 'v');
  objects.configMaps.clear();
  await volumes.refresh(fields(of), signal);
  await t.rejects(readFile(join(at(0), 'k')), { code: 'ENOENT' });
  await volumes.tearDown('uid-1');
  for (const index of [0, 1, 2]) await t.rejects(lstat(at(index)), { code: 'ENOENT' });
});

t.test('volumes: the memory limit that caps an emptyDir includes those of sidecars', async (t) => {
  const limited = (name: string, memory: string) => ({ name, resources: { limits: { memory } } });
  const of = pod({
    containers: [limited('main', '2Mi')],
    initContainers: [{ ...limited('sidecar', '3Mi'), restartPolicy: 'Always' }],
  });
  let size: number | undefined;
  const mountTmpfs: Mounter['mountTmpfs'] = async (_, { sizeBytes }) => {
    size = sizeBytes;
  };
  await setUpEmptyDir(fields(of), { medium: 'Memory' }, testdir(t), {
    mountTmpfs,
  } as Mounter);
  t.equal(size, 5 * 1024 ** 2);
});

t.test('volumes: a subPath stays inside, is created, and expands variables', async (t) => {
  const { volumes } = await nodeVolumes();
  const of = mounting(pod({ volumes: [{ name: 'data', emptyDir: {} }] }));
  await volumes.setUp(fields(of), signal);
  const path = volumes.mountedVolume('uid-1', 'data')?.path ?? '';
  const env = new Map([
    ['NAME', 'here'],
    ['ABSOLUTE', '/etc'],
    ['ABOVE', '..'],
    ['EMPTY', ''],
  ]);
  const mount = (more: object) => {
    const volumeMounts = [{ name: 'data', mountPath: '/data', ...more }];
    return mountsOf(volumes, of, { name: 'main', volumeMounts }, { env, signal });
  };
  const led = async (more: object) => {
    const result = await mount(more);
    return result.kind === 'built' ? realpath(result.mounts[0]?.hostPath ?? '') : result.message;
  };
  t.equal(await led({ subPath: 'a/b' }), join(path, 'a/b'));
  t.equal((await lstat(join(path, 'a/b'))).mode & 0o777, 0o777, 'with the mode of the volume');
  t.equal(await led({ subPathExpr: '$(NAME)' }), join(path, 'here'));
  t.equal(await led({ subPathExpr: '$(NOWHERE)' }), 'missing value for "NOWHERE"');
  t.equal(await led({ subPathExpr: '$(EMPTY)' }), 'missing value for "EMPTY"');
  t.match(await led({ subPathExpr: '$(ABSOLUTE)' }), /must not be an absolute path$/);
  t.match(await led({ subPathExpr: '$(ABOVE)' }), /must not contain '\.\.'$/);
  t.match(await led({ subPath: '../x' }), /must not contain '\.\.'$/);
  await symlink('a', join(path, 'near'));
  t.equal(await led({ subPath: 'near/b' }), join(path, 'a/b'), 'a link may lead within');
  await symlink('/etc', join(path, 'link'));
  const refused = 'failed to prepare subPath for volumeMount "data" of container "main"';
  t.equal(await led({ subPath: 'link' }), refused);
  t.equal(await led({ subPath: 'link/new' }), refused);
  await t.rejects(lstat('/etc/new'), { code: 'ENOENT' });
  await volumes.tearDown('uid-1');
  t.strictSame(await volumes.uids(), []);
});

t.test('volumes: recursiveReadOnly is rejected over a submount', async (t) => {
  const { volumes } = await nodeVolumes();
  const named = [
    { name: 'data', emptyDir: {} },
    { name: 'host', hostPath: { path: '/' } },
  ];
  const of = mounting(pod({ volumes: named }));
  await volumes.setUp(fields(of), signal);
  const mount = (name: string, recursiveReadOnly: string) => {
    const volumeMounts = [{ name, mountPath: '/data', readOnly: true, recursiveReadOnly }];
    return mountsOf(volumes, of, { name: 'main', volumeMounts }, { env: new Map(), signal });
  };
  t.match(await mount('data', 'Enabled'), { kind: 'built', mounts: [{ readOnly: true }] });
  t.match(await mount('host', 'IfPossible'), { kind: 'built' });
  t.match(await mount('host', 'Enabled'), {
    kind: 'refused',
    message: /^volume "host" requested recursive read-only mode, but \/.+ is a mount of its own/,
  });
  await volumes.tearDown('uid-1');
});

t.test('volumes: the type of a hostPath is checked', async (t) => {
  const path = await directory();
  await writeFile(join(path, 'file'), '');
  await chmod(path, 0o755);
  t.equal(await checkHostPath(path, 'Directory'), undefined);
  t.equal(await checkHostPath(join(path, 'file'), 'File'), undefined);
  t.equal(await checkHostPath(join(path, 'new/dir'), 'DirectoryOrCreate'), undefined);
  t.equal(await checkHostPath(join(path, 'new/file'), 'FileOrCreate'), undefined);
  t.equal(
    await checkHostPath(join(path, 'file'), 'Directory'),
    `hostPath type check failed: ${path}/file is not a directory`,
  );
  t.match(await checkHostPath(path, 'Socket'), 'is not a socket file');
  t.match(await checkHostPath('/dev/null', 'BlockDevice'), 'is not a block device');
  t.equal(await checkHostPath('/dev/null', 'CharDevice'), undefined);
});

t.test('emptyDir: the huge page size follows the containers’ requests', async (t) => {
  const asking = (...sizes: string[]): Pick<Pod, 'spec'> => ({
    spec: {
      containers: sizes.map((size) => ({
        name: size,
        resources: { limits: { [`hugepages-${size}`]: '1Gi' } },
      })),
    },
  });
  t.match(hugePageSize(asking('2Mi'), 'HugePages'), { pageBytes: 2 ** 21 });
  t.match(hugePageSize(asking('2Mi', '1Gi'), 'HugePages-1Gi'), { pageBytes: 2 ** 30 });
  t.match(hugePageSize(asking('2Mi', '1Gi'), 'HugePages'), {
    why: /2Mi and 1Gi; use HugePages-2Mi/,
  });
  t.match(hugePageSize(asking('2Mi'), 'HugePages-1Gi'), { why: /a limit of hugepages-1Gi/ });
  t.match(hugePageSize(asking(), 'HugePages'), { why: /a limit of hugepages-<size>/ });
});

t.test('volumes: none is deleted while a mount in it stays', async (t) => {
  let path = '';
  const { volumes } = await nodeVolumes(new Objects(), {
    ...memoryMounter,
    async unmountBelow(at: string) {
      if (path.startsWith(at)) throw new Error('it is still mounted');
    },
  });
  await volumes.setUp(fields(mounting(pod({ volumes: [{ name: 'v', emptyDir: {} }] }))), signal);
  path = volumes.mountedVolume('uid-1', 'v')?.path ?? '';
  await t.rejects(volumes.tearDown('uid-1'), /still mounted/);
  await t.resolves(lstat(path));
});
