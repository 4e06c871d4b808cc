/** Signed variants of one build of the Debian package, and hosts that have it installed. */

import { generateKeyPairSync, hash } from 'node:crypto';
import { copyFile, mkdtemp, readFile, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { runTool } from '../../../scripts/lib/package/stage.ts';
import { signPackage } from '../../../src/features/maintenance/packages/package-signature.ts';
import { builtPackage } from './built-package.ts';
import { DebianHost } from './debian-hosts.ts';
import type { LabOwner } from './empty-lab.ts';

export type SignedPackage = { readonly path: string; readonly digest: string };
/** By a file's path in the package, such as `DEBIAN/postinst`: the change of its text. */
type Edits = Readonly<Record<string, (text: string) => string>>;

/** For `skein up` and `skein join`. The disk is this machine's: its usage must not evict pods. */
export const NODE_FLAGS =
  '--service --eviction-hard="memory.available<100Mi" --image-gc-high-threshold-percent=100';
/** The edits of a package whose program cannot start at all. */
export const CRASHING: Edits = {
  'usr/lib/skein/lib/cli-main.js': () => 'throw new Error("broken on purpose");\n',
};

export class SignedPackages {
  readonly #keys = generateKeyPairSync('ed25519');
  /** PEM. */
  readonly publicKey = String(this.#keys.publicKey.export({ type: 'spki', format: 'pem' }));
  readonly #built: string;

  constructor(built: string) {
    this.#built = built;
  }

  /** Returns the build under another version. */
  async variant(version: string, edits: Edits = {}): Promise<SignedPackage> {
    const stage = await mkdtemp(`${this.#built}-`);
    await runTool('dpkg-deb', ['--raw-extract', this.#built, stage]);
    const renaming: Edits = {
      'DEBIAN/control': (text) => text.replace(/^Version: .*/m, `Version: ${version}`),
      'usr/lib/skein/package.json': (text) => JSON.stringify({ ...JSON.parse(text), version }),
    };
    for (const [file, edit] of [renaming, edits].flatMap((all) => Object.entries(all))) {
      await writeFile(join(stage, file), edit(await readFile(join(stage, file), 'utf8')));
    }
    // dpkg computes them at the installation.
    await rm(join(stage, 'DEBIAN/md5sums'));
    const path = `${stage}.deb`;
    await runTool('dpkg-deb', ['-Zzstd', '-z1', '--build', stage, path]);
    await rm(stage, { recursive: true });
    await this.sign(path);
    return { path, digest: `sha256:${hash('sha256', await readFile(path))}` };
  }

  sign(path: string): Promise<void> {
    return signPackage(path, this.#keys.privateKey);
  }
}

/** Boots hosts of Debian 12, installs the signed build with apt and deletes its file. Starts no node. */
export async function startPackagedHosts(
  t: LabOwner,
  name: string,
  count: number,
): Promise<{ hosts: DebianHost[]; packages: SignedPackages }> {
  const out = await mkdtemp(join(tmpdir(), 'skein-signed-'));
  t.teardown(() => rm(out, { recursive: true, force: true }));
  const [hosts, deb] = await Promise.all([
    DebianHost.start(t, name, Array<string>(count).fill('bookworm')),
    builtPackage(),
  ]);
  const built = join(out, 'skein.deb');
  await writeFile(built, deb);
  const packages = new SignedPackages(built);
  await packages.sign(built);
  await Promise.all(hosts.map((host) => installPackage(host, built)));
  return { hosts, packages };
}

/** Installs the package at this machine's `path` on a new host, and keeps no file of it there. */
export async function installPackage(host: DebianHost, path: string): Promise<void> {
  await copyFile(path, `${host.root}/srv/first.deb`);
  await host.run(`ln -s /usr/bin/env /usr/bin/sudo
    apt-get install --yes --no-install-recommends /srv/first.deb; rm /srv/first.deb`);
}
