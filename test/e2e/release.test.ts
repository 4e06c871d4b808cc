/**
 * From scripts/release to a cluster of three: one machine installs with apt, one with dnf and one by
 * cloud-init. The one with dnf is a Debian with rpm, in which a stand-in provides RHEL's package names.
 */

import { readFile, writeFile } from 'node:fs/promises';
import t, { type Test } from 'tap';
import { busyboxImage, readBusybox } from '../../scripts/lib/images.ts';
import type { Component } from '../../scripts/lib/package/sbom.ts';
import { writeFiles } from '../../scripts/lib/package/stage.ts';
import { verifyPackage } from '../../src/features/maintenance/packages/package-signature.ts';
import { buildImageArchive } from '../../src/lab/image-archive.ts';
import { VERSION } from '../../src/lib/version.ts';
import { waitFor } from './support/cluster.ts';
import { DebianHost } from './support/debian-hosts.ts';
import { DownloadSite, debOf, keepOnLoopback, rpmOf, SITE_URL } from './support/download-site.ts';
import { PageCommands } from './support/page-commands.ts';
import { NODE_FLAGS } from './support/signed-packages.ts';
import { emptyRpm, makeToolsRoot } from './support/small-rpm.ts';

const NEXT = '90.0.0';
const FLAGS = NODE_FLAGS.replace('--service ', '');
const SCRIPT = `/srv/busybox wget -qO- ${SITE_URL}/install.sh`;
const INSTALL = `${SCRIPT} | sh -s -- --version ${VERSION}`;
const MAIN_PID = 'systemctl show --value --property=MainPID skein';
const RHEL_NAMES =
  `/bin/sh, docker-ce, haproxy = 2.8, iproute, nftables, unbound, util-linux, glibc = 2.34,
  libgcc, libstdc++ = 11.5, coreutils = 8.32, findutils, gzip`.replace('\n', '');
const TRUST_FILES = 'find /etc/apt /etc/pki /etc/yum.repos.d -iname "*skein*" 2>/dev/null || :';

t.setTimeout(0);
const test = (name: string, body: (t: Test) => Promise<void>) => t.test(name, { timeout: 0 }, body);
await makeToolsRoot();
const site = await DownloadSite.prepare(t);
const theirs = (await site.shell('gpg --armor --export theirs')).trim();
const hosts = await DebianHost.start(t, 't-release', ['tools', 'bookworm', 'tools']);
const [cloud, apt, dnf] = hosts as [DebianHost, DebianHost, DebianHost];
for (const host of hosts) await keepOnLoopback(host);
await writeFiles(dnf.root, {
  'srv/rhel/names.rpm': await emptyRpm('rhel-names', RHEL_NAMES),
  'etc/yum.repos.d/rhel.repo': '[rhel]\nbaseurl=file:///srv/rhel\ngpgcheck=0\n',
  'etc/dnf/vars/releasever': '9\n',
});
await site.shell(`createrepo_c ${dnf.root}/srv/rhel`);
// Like RHEL 10, it has neither busybox nor CNI plugins.
await dnf.run(`apt-get install --yes --no-install-recommends docker.io haproxy iproute2 nftables unbound
  systemctl disable --now haproxy unbound; rm /etc/debian_version; ln -sf bash /usr/bin/sh`);

const kubectl = (args: string): Promise<string> => cloud.runClient(`kubectl ${args}`);
const isInstalled = async (host: DebianHost): Promise<boolean> =>
  (await host.tryRun('test -e /usr/lib/skein')).code === 0;

/** Runs a command that joins, while each process's arguments are recorded. Returns all that could show the token. */
const watched = (host: DebianHost, command: string): Promise<string> =>
  host.run(`while sleep 0.1; do cat /proc/[0-9]*/cmdline || :; done >/srv/arguments 2>/dev/null & trap "kill $!" EXIT
    ${command} >/srv/said 2>&1 || { cat /srv/said; exit 1; }
    tr '\\0' '\\n' </srv/arguments | sort -u; cat /srv/said; journalctl; cat /var/log/*.log`);

await test('release: a second one keeps the first, and none changes', async (t) => {
  await site.release(`--from ${site.built}`);
  const sums = `cd site/releases/${VERSION}; gpg --verify SHA256SUMS.asc SHA256SUMS; sha256sum --check SHA256SUMS; cat SHA256SUMS`;
  const before = await site.shell(sums);
  await site.release(`--from ${await site.variant(NEXT)}`);
  await t.rejects(site.release(`--from ${site.built}`), /released already/);
  await t.rejects(site.release('--index-only --gpg-key theirs'), /not signed by --gpg-key/);
  await t.rejects(site.release(`--index-only --base-url "http://a/'b"`), /--base-url must be/);
  await site.shell(`touch site/releases/${NEXT}/added.deb`);
  await t.rejects(site.release('--index-only'), /differ from its SHA256SUMS/);
  await site.shell(
    `rm site/releases/${NEXT}/added.deb; gpg --verify site/install.sh.asc site/install.sh`,
  );
  t.equal(await site.shell(sums), before);
  const key = await readFile(`${site.folder}/skein.pub`, 'utf8');
  for (const name of [debOf(VERSION), rpmOf(VERSION)])
    await t.resolves(verifyPackage(`${site.folder}/releases/${VERSION}/${name}`, [key]), name);
  t.match(before, `skein-manual-${VERSION}.tar.gz: OK`);
  t.notMatch(await site.shell(`ls site/releases/${NEXT}`), 'manual', 'a release may lack one');
  t.match(await site.shell('cat site/manual/docs/README.html'), `Skein ${VERSION}</title>`);
  t.match(await site.shell('ls site/sources'), /^busybox_.*orig.*^glibc_.*orig/ms);
  t.equal(
    await site.shell(
      'grep -rl "PRIVATE KEY" site --exclude-dir=releases --exclude-dir=sources --exclude-dir=manual || :',
    ),
    '',
  );
});

await test('sbom: it has Node and what is shipped, and no tool of the build', async (t) => {
  const text = await readFile(
    `${site.folder}/releases/${VERSION}/${rpmOf(VERSION)}.cdx.json`,
    'utf8',
  );
  const { components } = JSON.parse(text) as { components: Component[] };
  const named = (name: string) => components.find((one) => one.name === name);
  t.equal(named('node')?.version, process.versions.node);
  t.ok(named('node')?.components?.some(({ name }) => name === 'openssl'));
  t.strictSame(
    ['koffi', 'libp2p', 'preact', 'busybox'].filter((name) => !named(name)),
    [],
  );
  t.strictSame(['esbuild', 'tap', 'typescript'].filter(named), []);
});

await test('script: cut off anywhere, or given wrong arguments, it does nothing', async (t) => {
  await site.copyTo(apt);
  await apt.run(`for bytes in $(seq 1 97 $(($(wc -c </srv/site/install.sh) - 2))) -2; do
    head -c $bytes /srv/site/install.sh | sh 2>/dev/null || :; done`);
  for (const [args, message] of [
    ['join secret', /every user can read/],
    ['secret', /unknown argument/],
    ['join --token-file /none', /cannot read \/none/],
    ['join', /needs a token/],
  ] as const) {
    const { code, stderr } = await apt.tryRun(`${SCRIPT} | setsid --wait sh -s -- ${args}`);
    t.match({ code, stderr }, { code: 1, stderr: message }, args);
    t.notMatch(stderr, 'secret');
  }
  t.equal(await apt.run(TRUST_FILES), '');
});

const flip = (file: string) => `printf x | dd of=${file} bs=1 seek=900000 conv=notrunc`;
for (const [host, name, tampering] of [
  [
    apt,
    'apt',
    {
      'a changed index': [
        `cd dists/skein/main; for file in */Packages; do echo >>$file; gzip -kf $file; done`,
        /unexpected size|Hash Sum mismatch/,
      ],
      'a changed release file': [
        'sed -i s/^Label:.*/Label:x/ dists/skein/InRelease',
        /BADSIG|has been manipulated/,
      ],
      'no signature': ['rm dists/skein/InRelease', /is not signed/],
      'a changed package': [flip(`releases/${VERSION}/${debOf(VERSION)}`), /Hash Sum mismatch/],
    },
  ],
  [
    dnf,
    'dnf',
    {
      'a changed index': ['echo >>repodata/repomd.xml', /Bad (GPG|PGP) signature/],
      'no signature': ['rm repodata/repomd.xml.asc', /signature is not available/],
      'a changed package': [
        flip(`releases/${VERSION}/${rpmOf(VERSION)}`),
        /checksum doesn't match/,
      ],
    },
  ],
] as const) {
  await test(`${name}: nothing is installed from a site that was tampered with`, async (t) => {
    await site.copyTo(host);
    const script = await readFile(`${site.folder}/install.sh`, 'utf8');
    await writeFile(
      `${host.root}/srv/site/install.sh`,
      script.replace(/-----BEGIN.*BLOCK-----/s, theirs),
    );
    await t.rejects(host.run(INSTALL), /not signed by this script's key/, 'a wrong key');
    t.equal(await host.run(TRUST_FILES), '', 'the repository is not kept');
    for (const [what, [change, message]] of Object.entries(tampering)) {
      await site.copyTo(host);
      await t.rejects(host.run(`(cd /srv/site; ${change}); ${INSTALL}`), message, what);
      t.equal(await isInstalled(host), false);
    }
    await site.copyTo(host);
  });
}

await test('cloud-init: the user data of the manual founds a cluster', async (t) => {
  const page = new PageCommands('start/cloud-init.md', 'yaml');
  const [found = '', join = '', meta = '', sources = ''] = [1, 2, 3, 4].map(
    () => `${page.next({ url: SITE_URL, flags: FLAGS, token: '$(cat /srv/token)' }).join('\n')}\n`,
  );
  await site.copyTo(cloud);
  await writeFiles(cloud.root, {
    'etc/cloud/cloud.cfg.d/99-nocloud.cfg': sources,
    // The lab has set up the network, and apt keeps its source.
    'etc/cloud/cloud.cfg.d/99-test.cfg':
      'network: {config: disabled}\napt: {preserve_sources_list: true}\ngrowpart: {mode: "off"}\nresize_rootfs: false\n',
    'var/lib/cloud/seed/nocloud/user-data': found,
    'var/lib/cloud/seed/nocloud/meta-data': meta.replaceAll('shop-7-a', cloud.plan.name),
    'srv/join': join,
  });
  await cloud.run('apt-get install --yes --no-install-recommends cloud-init');
  for (const file of ['/var/lib/cloud/seed/nocloud/user-data', '/srv/join'])
    t.match(await cloud.run(`cloud-init schema --config-file ${file}`), /^Valid schema/m);
  await cloud.reboot();
  const { stdout } = await cloud.tryRun('cloud-init status --wait --long');
  t.match(stdout, /status: done.*DataSourceNoCloud.*errors: \[\]/s);
  t.match(await kubectl('get nodes'), /^node1 +Ready/m);
  t.equal(await cloud.run('ls /var/lib/cloud/scripts/per-boot; skein --version'), NEXT);
});

await test('join: an interrupted installation is completed, and the token shows nowhere', async (t) => {
  const token = await cloud.run('skein token create');
  for (const host of [apt, dnf]) await writeFile(`${host.root}/srv/token`, `${token}\n`);
  // As after a power cut: the package is unpacked, and its dependencies are missing.
  await apt.run(`dpkg --unpack /srv/site/releases/${VERSION}/${debOf(VERSION)}`);
  const shown = [
    await watched(apt, `export SKEIN_TOKEN=$(</srv/token); ${INSTALL} join ${FLAGS}`),
    await watched(dnf, `${INSTALL} join --token-file /srv/token ${FLAGS}`),
  ];
  for (const text of shown)
    t.strictSame([text.includes('cli-main.js'), text.includes(token)], [true, false]);
  t.match(await kubectl('get nodes'), /^node2 +Ready.*^node3 +Ready/ms);
  t.match(await dnf.run('rpm --query --info skein'), /^Signature +: RSA\/SHA256/m);
});

await test('script: a second run changes nothing, although there is a later release', async (t) => {
  for (const host of [apt, dnf]) {
    const before = await host.run(MAIN_PID);
    await host.run(`${SCRIPT} | sh -s -- join --token-file=/srv/token ${FLAGS}`);
    t.equal(await host.run(`${MAIN_PID}; skein --version`), `${before}\n${VERSION}`);
  }
});

await test('rpm: a pod runs with the busybox and the CNI plugins of the package', async (t) => {
  const archive = await buildImageArchive([busyboxImage('web:1', await readBusybox())]);
  await writeFile(`${dnf.root}/srv/image.tar`, archive);
  await dnf.run('skein image load /srv/image.tar');
  await kubectl(
    `run web --image=web:1 --overrides='{"spec":{"nodeName":"node3"}}' --command -- sleep 9999`,
  );
  await kubectl('wait --for=condition=Ready pod/web --timeout=3m');
  t.match(await kubectl('exec web -- cat /etc/hosts'), /^10\.244\.\S+\s+web/m);
});

await test('needrestart: it restarts a service with an old library, but neither Skein nor Docker', async (t) => {
  await cloud.run('apt-get install --yes --no-install-recommends needrestart');
  const said = await cloud.run(`cd /usr/lib/*-linux-gnu; cp libc.so.6 copy; mv copy libc.so.6
    needrestart -l -r l 2>&1`);
  const [restarted = '', deferred = ''] = said.split('Service restarts being deferred');
  t.match(restarted, 'systemd-journald.service');
  t.notMatch(restarted, /skein|docker/);
  t.match(deferred, /docker\.service.*skein\.service/s);
});

await test('upgrade: a cluster of both formats goes to the next release and back', async (t) => {
  const versions = async () => [
    await apt.run('dpkg-query --show skein | cut -f2'),
    await dnf.run('rpm --query --queryformat=%{VERSION} skein'),
  ];
  const settings = await dnf.run('cat /etc/skein/config.yaml');
  // This replica has no dpkg-deb to ask.
  await dnf.run(`mv /usr/bin/dpkg-deb /srv; cd /srv/site; skein upgrade keys add skein.pub
    skein upgrade --stable 3s releases/${NEXT}/*.{deb,rpm}`);
  t.strictSame(await versions(), [NEXT, NEXT]);
  await apt.run('skein upgrade --undo');
  t.strictSame(await versions(), [VERSION, VERSION]);
  t.equal(await dnf.run('rpm --verify --noconfig skein; cat /etc/skein/config.yaml'), settings);
  t.match(await apt.run('dpkg-query --status skein'), /^Conffiles:\n \/etc\/needrestart/m);
  t.match(await kubectl('get pod web'), /Running +0/);
});

await test('dnf: an upgrade restarts the node, and a removal keeps its data and settings', async (t) => {
  const [pid, settings] = [await dnf.run(MAIN_PID), await dnf.run('cat /etc/skein/config.yaml')];
  await dnf.run('dnf --assumeyes upgrade skein');
  t.notMatch(await dnf.run(MAIN_PID), new RegExp(`^(0|${pid})$`));
  await waitFor('the node', () => dnf.run('skein status --check'), 240_000);
  await dnf.run('dnf --assumeyes --noautoremove remove skein');
  t.equal(await isInstalled(dnf), false);
  t.equal(
    await dnf.run(`${MAIN_PID}; /srv/busybox pidof unbound || :; ls -d /var/lib/skein`),
    '0\n/var/lib/skein',
  );
  t.equal(await dnf.run('cat /etc/skein/config.yaml'), settings);
});
