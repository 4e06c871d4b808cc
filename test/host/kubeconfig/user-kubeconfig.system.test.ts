/** The kubeconfig of the user behind sudo. */

import {
  chmod,
  chown,
  lstat,
  mkdir,
  mkdtemp,
  readFile,
  rm,
  symlink,
  writeFile,
} from 'node:fs/promises';
import t from 'tap';
import { kubeconfigText } from '../../../src/api/auth/kubeconfig.ts';
import {
  mergeForUser,
  removeMergedContexts,
} from '../../../src/host/kubeconfig/user-kubeconfig.ts';
import { testdir } from '../../support/testdir.ts';

t.test("user kubeconfig: a link is followed with the user's rights, not root's", async (t) => {
  const home = await mkdtemp('/tmp/skein-home-');
  t.teardown(() => rm(home, { recursive: true }));
  const [dataDir, target, config] = [testdir(t), `${home}/target`, `${home}/.kube/config`];
  Object.assign(process.env, { HOME: home, SUDO_UID: '4242', SUDO_GID: '4242' });
  await mkdir(`${home}/.kube`);
  for (const path of [home, `${home}/.kube`]) await chown(path, 4242, 4242);
  await writeFile(target, '', { mode: 0o660 });
  await symlink(target, config);
  const text = kubeconfigText({
    server: 'https://a',
    authorityPem: 'a',
    credentials: { token: 't' },
  });
  await t.rejects(mergeForUser(dataDir, text), /EACCES/);
  await chown(target, 4242, 4242);
  await chmod(target, 0o400);
  await t.rejects(mergeForUser(dataDir, text), /EACCES/, 'a read-only file stays');
  await chmod(target, 0o644);
  t.has(await mergeForUser(dataDir, text), { path: config, isCurrent: true });
  t.has(await lstat(target), { uid: 4242, mode: 0o100600 });
  t.strictSame(await removeMergedContexts(dataDir), []);
  t.equal(await readFile(config, 'utf8'), '');
  t.ok((await lstat(config)).isSymbolicLink());
});
