import { readdir, readFile, stat, writeFile } from 'node:fs/promises';
import t from 'tap';
import {
  assignsIpv6,
  type CniConfig,
  defaultConfig,
  withCurrentBuiltIn,
} from '../../../../agents/node/network/cni.ts';
import {
  hasOtherPlugins,
  hasOwnCni,
  readConfig,
  removeBuiltInFile,
  withdrawBuiltInFile,
  writeBuiltInFile,
} from '../../../../agents/node/network/cni-directory.ts';
import { wantedOnHost } from '../../../../agents/node/network/host-side.ts';
import { testdir } from '../../../support/testdir.ts';

const FILE = '10-skein.conflist';
const FIRST = defaultConfig(['10.244.1.0/24'], 1450, '/state');
const LATER = defaultConfig(['10.244.7.0/24', 'fd00:0:0:7::/64'], 1420, '/state');
const ISTIO = { name: 'istio-cni', type: 'istio-cni' };
const OWN = { cniVersion: '1.0.0', name: 'own', plugins: [{ type: 'bridge' }] };

const text = (value: object): string => JSON.stringify(value);
const chained = (config: CniConfig) => ({ ...config, plugins: [...config.plugins, ISTIO] });
const multus = (more: object): CniConfig => ({
  cniVersion: '1.0.0',
  name: 'multus-cni-network',
  plugins: [{ type: 'multus', ...more }],
});

t.test('cni directory: an update keeps what others added, and is written only once', async (t) => {
  const directory = `${testdir(t)}/cni/net.d`;
  const path = `${directory}/${FILE}`;
  await writeBuiltInFile(directory, FIRST);
  t.strictSame(await readConfig(directory), FIRST);
  t.notOk(await hasOtherPlugins(directory));
  await writeFile(path, text({ disableCheck: true, ...chained(FIRST) }));
  const { ino } = await stat(path);
  await writeBuiltInFile(directory, FIRST);
  t.equal((await stat(path)).ino, ino, 'the file is not replaced');
  await writeBuiltInFile(directory, LATER);
  t.strictSame(JSON.parse(await readFile(path, 'utf8')), { disableCheck: true, ...chained(LATER) });
  t.ok(await hasOtherPlugins(directory));
  t.notOk(await hasOwnCni(directory));
});

t.test('cni directory: which files replace the built-in network', async (t) => {
  const thick = (clusterNetwork: string) => multus({ type: 'multus-shim', clusterNetwork });
  const unmarked = { ...FIRST, plugins: [{ type: 'ptp' }] };
  for (const [what, name, config, isOwn] of [
    ['Multus with a copy', '00-multus.conflist', multus({ delegates: [chained(FIRST)] }), false],
    ['Multus with the path', '00-multus.conf', thick(`/host/etc/cni/net.d/${FILE}`), false],
    ['Multus with the name', '00-multus.conf', thick('skein'), false],
    ["Istio's own copy", '02-istio-cni.conflist', chained(FIRST), false],
    ['Multus with another copy', '00-multus.conflist', multus({ delegates: [OWN, FIRST] }), true],
    ['Multus with another path', '00-multus.conf', thick('/etc/cni/net.d/05-own.conf'), true],
    ['a file that sorts later', '99-own.conflist', OWN, true],
    ["a user's network of the same name", '20-mine.conflist', unmarked, true],
    ["a user's file of the same name", FILE, unmarked, true],
  ] as const) {
    const directory = testdir(t, { [FILE]: text(FIRST), [name]: text(config) });
    t.equal(await hasOwnCni(directory), isOwn, what);
    t.strictSame(await readConfig(directory), config, `${what} is what pods get`);
  }
});

t.test('cni directory: a half-written file is neither overwritten nor a network', async (t) => {
  const directory = testdir(t, { [FILE]: '{"name":' });
  await t.rejects(writeBuiltInFile(directory, FIRST), { code: 'config-invalid' });
  await t.rejects(readConfig(directory), { message: /10-skein.conflist is no CNI configuration/ });
  t.notOk(await hasOwnCni(directory));
  await removeBuiltInFile(directory);
  t.strictSame(await readdir(directory), []);
});

t.test('cni directory: only the built-in file is withdrawn and removed', async (t) => {
  const root = testdir(t, {
    plain: { [FILE]: text(FIRST), 'own.conf': text(OWN) },
    edited: { [FILE]: text(chained(FIRST)) },
    foreign: { [FILE]: text(OWN) },
  });
  const after = async (change: (directory: string) => Promise<void>) => {
    const directories = ['plain', 'edited', 'foreign'].map((name) => `${root}/${name}`);
    await Promise.all(directories.map(change));
    return Promise.all(directories.map((directory) => readdir(directory)));
  };
  t.strictSame(await after(withdrawBuiltInFile), [['own.conf'], [`${FILE}.replaced`], [FILE]]);
  t.strictSame(await after(removeBuiltInFile), [['own.conf'], [], [FILE]]);
});

t.test("cni: Multus's copy is renewed, and its pods are repaired like others", async (t) => {
  const config = withCurrentBuiltIn(multus({ delegates: [chained(FIRST), OWN] }), LATER);
  t.strictSame(config, multus({ delegates: [chained(LATER), OWN] }));
  t.ok(assignsIpv6(config));
  const result = { interfaces: [{ name: 'veth1' }] };
  t.strictSame(wantedOnHost({ config, result, ips: ['10.244.7.2'], args: {}, hostPorts: [] }), [
    { link: 'veth1', addresses: [], routes: ['10.244.7.2'] },
  ]);
});
