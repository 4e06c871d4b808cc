/** The file that `skein kubeconfig --file` writes. */

import { chmod, readFile, stat, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import t from 'tap';
import { parse, stringify } from 'yaml';
import { kubeconfigText } from '../../../src/api/auth/kubeconfig.ts';
import { addToKubeconfig } from '../../../src/host/kubeconfig/kubeconfig-file.ts';
import { testdir } from '../../support/testdir.ts';

const config = (cluster: string, server: string) => ({
  apiVersion: 'v1',
  kind: 'Config',
  'current-context': cluster,
  clusters: [{ name: cluster, cluster: { server, 'certificate-authority-data': cluster } }],
  users: [{ name: `${cluster}-admin`, user: {} }],
  contexts: [{ name: cluster, context: { cluster, user: `${cluster}-admin` } }],
});

t.test('kubeconfig: goes beside those that are in the file, for its owner alone', async (t) => {
  const file = join(testdir(t), 'new', 'config');
  const add = (server: string) => addToKubeconfig(file, stringify(config('skein', server)));
  await add('https://one');
  t.same(parse(await readFile(file, 'utf8')), config('skein', 'https://one'));
  const other = { ...config('other', 'https://other'), preferences: { colors: true } };
  await writeFile(file, stringify(other));
  await chmod(file, 0o644);
  await add('https://one');
  await add('https://two');
  const merged = parse(await readFile(file, 'utf8'));
  t.match(merged, { 'current-context': 'skein', preferences: { colors: true } });
  t.same(merged.clusters, [...other.clusters, ...config('skein', 'https://two').clusters]);
  t.equal((await stat(file)).mode & 0o777, 0o600);
});

t.test('kubeconfig: a file that holds something else is left as it is', async (t) => {
  const file = join(testdir(t, { letter: 'Dear all' }), 'letter');
  await t.rejects(addToKubeconfig(file, stringify(config('skein', 'https://one'))), {
    code: 'config-invalid',
    message: /letter cannot be changed as a kubeconfig: expected kind Config/,
  });
  t.equal(await readFile(file, 'utf8'), 'Dear all');
});

t.test('kubeconfig: strings that kubectl would read as booleans stay quoted', async (t) => {
  const config =
    'kind: Config\nusers: [{name: a, user: {exec: {args: ["off"], provideClusterInfo: yes}}}]';
  const path = `${testdir(t, { config })}/config`;
  const text = kubeconfigText({
    server: 'https://a',
    authorityPem: '',
    credentials: { token: 't' },
    clusterName: 'no',
  });
  t.match(text, 'name: "no"');
  await addToKubeconfig(path, text);
  const { users, contexts } = parse(await readFile(path, 'utf8'), { version: '1.1' });
  t.strictSame(users[0].user.exec, { args: ['off'], provideClusterInfo: true });
  t.equal(contexts[0].name, 'no');
});
