/** A download site that the real scripts/release makes, with keys of its own, and hosts that serve it on loopback. */

import { generateKeyPairSync } from 'node:crypto';
import { copyFile, mkdir, mkdtemp, readFile, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { buildKind } from '../../../scripts/lib/package/build-package.ts';
import { packRpm } from '../../../scripts/lib/package/rpm.ts';
import { SBOM_SUFFIX } from '../../../scripts/lib/package/sbom.ts';
import { runTool, withStage } from '../../../scripts/lib/package/stage.ts';
import { buildManual } from '../../../scripts/lib/release/manual/build-manual.ts';
import { VERSION } from '../../../src/lib/version.ts';
import { ARCHITECTURE } from './built-package.ts';
import type { DebianHost } from './debian-hosts.ts';
import type { LabOwner } from './empty-lab.ts';
import { SignedPackages } from './signed-packages.ts';
import { RPM_ARCHITECTURE } from './small-rpm.ts';

export const SITE_URL = 'http://127.0.0.1:8080';
export const debOf = (version: string): string => `skein_${version}_${ARCHITECTURE}.deb`;
export const rpmOf = (version: string): string => `skein-${version}-1.${RPM_ARCHITECTURE}.rpm`;

const ROOT = join(import.meta.dirname, '../../..');

export class DownloadSite {
  readonly folder: string;
  readonly #home: string;
  /** SKEIN_TEST_PACKAGES names a folder with the packages and the manual of this version, to save the build. */
  readonly built: string;

  private constructor(home: string) {
    this.#home = home;
    this.folder = `${home}/site`;
    this.built = process.env['SKEIN_TEST_PACKAGES'] ?? `${home}/built`;
  }

  /** Makes the OpenPGP keys `ours` and `theirs`, and this machine's packages. Releases nothing. */
  static async prepare(t: LabOwner): Promise<DownloadSite> {
    const home = await mkdtemp(join(tmpdir(), 'skein-site-'));
    const site = new DownloadSite(home);
    t.teardown(async () => {
      await site.shell('gpgconf --kill all');
      await rm(home, { recursive: true });
    });
    const { privateKey } = generateKeyPairSync('ed25519');
    await writeFile(`${home}/signing.key`, privateKey.export({ type: 'pkcs8', format: 'pem' }));
    await site.shell(`for name in ours theirs; do
      gpg --batch --passphrase '' --quick-generate-key $name rsa2048 sign never; done; mkdir built`);
    if (site.built.startsWith(home)) {
      await buildManual(ROOT, site.built, VERSION);
      for (const kind of [ARCHITECTURE, RPM_ARCHITECTURE] as const)
        await buildKind(ROOT, site.built, kind);
    }
    return site;
  }

  /** Runs in the folder above the site, with its keyring. */
  shell(script: string): Promise<string> {
    return runTool('sh', ['-ec', `cd "$GNUPGHOME"; ${script}`], { GNUPGHOME: this.#home });
  }

  /** Later flags override the usual ones. */
  release(flags: string): Promise<string> {
    return this.shell(`'${process.execPath}' '${ROOT}/scripts/main/release.ts' \
      --base-url ${SITE_URL}/ --out site --sign-key signing.key --gpg-key ours ${flags}`);
  }

  /** Returns a folder with the built packages under another version. */
  async variant(version: string): Promise<string> {
    const out = `${this.#home}/${version}`;
    await mkdir(out);
    await copyFile(`${this.built}/${debOf(VERSION)}`, `${out}.deb`);
    const deb = await new SignedPackages(`${out}.deb`).variant(version);
    await copyFile(deb.path, `${out}/${debOf(version)}`);
    await withStage(async (stage) => {
      await this.shell(`rpm2archive - <${this.built}/${rpmOf(VERSION)} | tar -xzC ${stage}
        rm -r ${stage}/etc/skein; sed -i 's/${VERSION}/${version}/' ${stage}/usr/lib/skein/package.json`);
      await packRpm(ROOT, stage, { out, architecture: RPM_ARCHITECTURE, version });
    });
    for (const nameOf of [debOf, rpmOf]) {
      const sbom = JSON.parse(
        await readFile(`${this.built}/${nameOf(VERSION)}${SBOM_SUFFIX}`, 'utf8'),
      );
      sbom.metadata.component.version = version;
      await writeFile(`${out}/${nameOf(version)}${SBOM_SUFFIX}`, JSON.stringify(sbom));
    }
    return out;
  }

  /** Replaces what the host serves at `SITE_URL` by a copy of the folder. */
  async copyTo(host: DebianHost, folder = this.folder): Promise<void> {
    await this.shell(
      `mkdir -p ${host.root}/srv/site; cd ${host.root}/srv/site; rm -rf *; cp -r ${folder}/* .`,
    );
  }
}

/** Starts the host's server, and leaves its apt no source but the packages that its root has downloaded. */
export async function keepOnLoopback(host: DebianHost): Promise<void> {
  await copyFile('/bin/busybox', `${host.root}/srv/busybox`);
  await runTool('sh', [
    '-ec',
    `cd ${host.root}/srv; mkdir site debian; mv ../var/cache/apt/archives/*.deb debian; cd debian
    for file in *%*; do mv "$file" "$(echo "$file" | tr -d %)"; done; apt-ftparchive packages . >Packages`,
  ]);
  await host.run(`echo 'deb [trusted=yes] file:/srv/debian ./' >/etc/apt/sources.list; apt-get update
    printf '[Service]\\nExecStart=/srv/busybox httpd -f -p ${new URL(SITE_URL).host} -h /srv/site\\n[Install]\\nWantedBy=multi-user.target\\n' \
      >/etc/systemd/system/site.service; systemctl enable --now site`);
}
