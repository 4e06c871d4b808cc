import { mkdir, symlink, writeFile } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import t, { type Test } from 'tap';
import { findLeftovers } from '../../src/host/leftovers.ts';
import { testdir } from '../support/testdir.ts';

const SETTINGS = {
  privateRegistry: '/etc/skein/registries.yaml',
  manifestsDir: '/etc/skein/manifests',
  imagesDir: '/etc/skein/images',
  podManifestPath: '',
  cniConfDir: '/etc/cni/net.d',
};
const K3S = '/var/lib/rancher/k3s';
const FLANNEL = JSON.stringify({ cniVersion: '1.0.0', name: 'cbr0', type: 'flannel' });

async function hostWith(t: Test, files: Record<string, string>) {
  const root = testdir(t);
  for (const [path, text] of Object.entries(files)) {
    await mkdir(dirname(join(root, path)), { recursive: true });
    if (text.startsWith('-> ')) await symlink(text.slice(3), join(root, path));
    else await writeFile(join(root, path), text);
  }
  return async (settings = {}) =>
    (await findLeftovers({ ...SETTINGS, ...settings }, root)).map(({ what }) => what.split(' ')[0]);
}

t.test('leftovers: what a user of k3s or Podman relied on is named', async (t) => {
  const find = await hostWith(t, {
    '/etc/systemd/system/multi-user.target.wants/k3s-agent.service': '',
    '/usr/local/bin/kubectl': '-> k3s',
    '/etc/rancher/k3s/config.yaml': '',
    [`${K3S}/server/manifests/shop.yaml`]: '',
    [`${K3S}/agent/images/shop.tar.zst`]: '',
    [`${K3S}/storage/pvc-1_shop_data/db`]: '',
    '/etc/rancher/k3s/registries.yaml': '',
    '/etc/containers/registries.conf.d/lan.conf': '[[registry]]\nlocation = "lan:5000"\n',
    '/sys/class/net/cni0/mtu': '',
  });
  const all = await find();
  t.same(all, [
    '/etc/systemd/system/multi-user.target.wants/k3s-agent.service',
    '/usr/local/bin/kubectl',
    '/etc/rancher/k3s/config.yaml',
    `${K3S}/server/manifests`,
    `${K3S}/agent/images`,
    `${K3S}/storage`,
    '/etc/rancher/k3s/registries.yaml',
    '/etc/containers/registries.conf.d',
    '/sys/class/net/cni0',
  ]);
  const read = {
    manifestsDir: `${K3S}/server/manifests`,
    privateRegistry: '/etc/rancher/k3s/registries.yaml',
  };
  t.same(await find(read), all.toSpliced(6, 2).toSpliced(3, 1), 'not what the settings name');
});

t.test("leftovers: a program's own default files are none", async (t) => {
  const find = await hostWith(t, {
    '/usr/local/bin/kubectl': 'a program',
    [`${K3S}/server/manifests/traefik.yaml`]: '',
    [`${K3S}/agent/images/k3s-airgap-images-amd64.tar`]: '',
    '/etc/containers/registries.conf': '# [[registry]]\n',
    '/etc/containers/registries.conf.d/shortnames.conf': '[aliases]\n',
    '/etc/cni/net.d/10-flannel.conflist': FLANNEL,
    '/run/flannel/subnet.env': '',
    '/sys/class/net/flannel.1/mtu': '',
  });
  t.same(await find(), []);
});

t.test("leftovers: Flannel's configuration without Flannel is named", async (t) => {
  const find = await hostWith(t, { '/etc/cni/net.d/10-flannel.conflist': FLANNEL });
  t.same(await find(), ['/etc/cni/net.d']);
});
