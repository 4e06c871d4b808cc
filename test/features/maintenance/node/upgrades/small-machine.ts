/**
 * A Debian root with a small package named skein, the real package manager, and no systemd. All its
 * changes go to an ext4 device of its own, whose bytes are what a power cut would leave.
 */

import { generateKeyPairSync } from 'node:crypto';
import { mkdir, mkdtemp, readFile, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { withStage, writeFiles } from '../../../../../scripts/lib/package/stage.ts';
import { Guard } from '../../../../../src/features/maintenance/node/upgrades/guard.ts';
import type { Machine } from '../../../../../src/features/maintenance/node/upgrades/machine.ts';
import { THIS_MACHINE } from '../../../../../src/features/maintenance/node/upgrades/machine.ts';
import { signPackage } from '../../../../../src/features/maintenance/packages/package-signature.ts';
import { runCommand } from '../../../../../src/lib/linux/command.ts';

export type Contents = {
  readonly fields?: Readonly<Record<string, string>>;
  /** The commands of maintainer scripts, by name. */
  readonly scripts?: Readonly<Record<string, string>>;
  /** What happens in each second of a trial. It prints the number of crashes. Default: nothing. */
  readonly trial?: string;
};

/** What differs between machines with dpkg and with rpm. */
export type Family = {
  /** The root that the machine starts from. */
  readonly base: string;
  readonly architecture: string;
  readonly extension: string;
  readonly build: (version: string, contents?: Contents) => Promise<Buffer>;
  /** Installs the file whose path follows. */
  readonly install: string;
  /** Prints changed files, and sets `state` as `soundAt` has it. */
  readonly query: string;
};

const KEYS = generateKeyPairSync('ed25519');
export const TRUSTED_KEY = String(KEYS.publicKey.export({ type: 'spki', format: 'pem' }));
export const CONFIRMING = 'touch /var/lib/skein-upgrade/confirm';
/** Runs the guard's unit as a boot would, if it is enabled. */
export const BOOT = `unit=/etc/systemd/system/multi-user.target.wants/skein-upgrade-guard.service
  [ ! -e $unit ] || sed -En 's/^ExecStart(Pre)?=-?//p' $unit | sh -e`;
/** rpm sees the same second at each boot, as on a board without a clock. */
export const ENVIRONMENT = {
  PATH: '/usr/sbin:/usr/bin',
  LC_ALL: 'C',
  SOURCE_DATE_EPOCH: '1700000000',
};

const DEBIAN: Family = {
  base: '/var/cache/skein-test/bookworm',
  architecture: THIS_MACHINE.architecture,
  extension: 'deb',
  build: smallPackage,
  install: 'dpkg --install',
  query: `dpkg --verify skein; state=$(dpkg-query -Wf '\${Status} \${Version}' skein)`,
};
const NODE_PID = 4242;
const STAND_INS = {
  'usr/sbin/sleep': '#!/bin/sh\n[ ! -e /run/meanwhile ] || . /run/meanwhile\n',
  'usr/sbin/systemctl': `#!/bin/sh
case "$*" in
  *MainPID*) echo ${NODE_PID} ;;
  *NRestarts*) . /usr/lib/skein/trial ;;
  *is-active*) [ -e /run/running ] ;;
  'stop skein.service') rm -f /run/running /run/starting ;;
  'start skein.service') [ -e /run/running ] || skein >/run/running ;;
  'restart skein.service') skein >/run/running ;;
esac
`,
};

/** Returns the bytes of a signed package, whose program prints its version if its files fit together. */
export function smallPackage(version: string, contents: Contents = {}): Promise<Buffer> {
  const fields = {
    Package: 'skein',
    Version: version,
    Architecture: THIS_MACHINE.architecture,
    Maintainer: 'a <a@example.com>',
    Description: 'small\n and more',
    Depends: 'libc6 (>= 2)',
    'Installed-Size': '1000',
    'Skein-Feature-Levels': '2-4',
    ...contents.fields,
  };
  const scripts = { postinst: `echo ${version} >/etc/configured`, ...contents.scripts };
  return withStage(async (out) => {
    const [stage, path] = [`${out}/stage`, `${out}/skein.deb`];
    await writeFiles(stage, {
      'DEBIAN/control': Object.entries(fields)
        .map((field) => `${field.join(': ')}\n`)
        .join(''),
      ...smallFiles(version, contents),
    });
    for (const [name, text] of Object.entries(scripts)) {
      await writeFile(`${stage}/DEBIAN/${name}`, `#!/bin/sh\n${text}\n`);
    }
    const build = `cd "$0"; mkdir usr/bin; chmod -R 755 .; ln -s ../lib/skein/main usr/bin/skein
      dpkg-deb -Znone --build . "$1"`;
    await runCommand('sh', ['-ec', build, stage, path]);
    return readSigned(path);
  });
}

export const smallFiles = (version: string, { trial = '' }: Contents) => ({
  'usr/lib/skein/main': `#!/bin/sh\ncat "/usr/lib/skein/chunk ${version}"\n`,
  [`usr/lib/skein/chunk ${version}`]: `${version}\n`,
  'usr/lib/skein/trial': `${trial}\n`,
});

/** Signs the file for `TRUSTED_KEY`, and returns its bytes. */
export async function readSigned(path: string): Promise<Buffer> {
  await signPackage(path, KEYS.privateKey);
  return readFile(path);
}

/** What `look` returns if this version is whole, configured and running. */
export const soundAt = (version: string): string =>
  `install ok installed ${version}, chunk ${version} main trial, configured ${version}, running ${version}`;

export class SmallMachine {
  readonly root: string;
  readonly dataDir = '/var/lib/skein';
  readonly #directory: string;
  readonly #family: Family;
  readonly #mounts: string[] = [];

  private constructor(directory: string, family: Family) {
    this.#family = family;
    this.#directory = directory;
    this.root = `${directory}/root`;
  }

  /** Runs `work` on a machine that runs version 1. */
  static fresh(
    sizeMib: number,
    work: (machine: SmallMachine) => Promise<void>,
    family = DEBIAN,
  ): Promise<void> {
    const format = (image: string) =>
      runCommand('mkfs.ext4', ['-q', '-m0', '-Elazy_itable_init=0', image, `${sizeMib}M`]);
    return SmallMachine.#with(family, format, async (machine) => {
      const first = `run/1.${family.extension}`;
      await writeFiles(machine.root, { ...STAND_INS, [first]: await family.build('1') });
      await machine.shell(`chmod +x ${Object.keys(STAND_INS).join(' ')}; mkdir ${machine.dataDir}
        ${family.install} /${first}; systemctl start skein.service; sync --file-system /etc`);
      await work(machine);
    });
  }

  static async #with(
    family: Family,
    makeImage: (path: string) => Promise<unknown>,
    work: (machine: SmallMachine) => Promise<void>,
  ): Promise<void> {
    const directory = await mkdtemp(join(tmpdir(), 'skein-small-'));
    const machine = new SmallMachine(directory, family);
    const [disk, { root }] = [`${directory}/disk`, machine];
    try {
      await makeImage(`${disk}.img`);
      // Without ext4's mercy for programs that rename a file that they have not synced.
      await machine.#mount(disk, '-oloop,noauto_da_alloc,commit=600', `${disk}.img`);
      for (const name of ['upper', 'work']) await mkdir(`${disk}/${name}`, { recursive: true });
      const layers = `-olowerdir=${family.base},upperdir=${disk}/upper,workdir=${disk}/work`;
      await machine.#mount(root, '-toverlay', layers, 'overlay');
      await machine.#mount(`${root}/run`, '-ttmpfs', 'tmpfs');
      await mkdir(`${root}/run/systemd/system`, { recursive: true });
      await work(machine);
    } finally {
      for (const mount of machine.#mounts.reverse()) await runCommand('umount', ['--lazy', mount]);
      await rm(directory, { recursive: true });
    }
  }

  /**
   * Runs `work` on a copy that has been cut off now. With `lost` it has all names, but only the data
   * that was synced. With `kept` it has everything, as if the processes had only been killed.
   */
  async afterCut(
    unsynced: 'lost' | 'kept',
    work: (machine: SmallMachine) => Promise<void>,
  ): Promise<void> {
    const disk = `${this.#directory}/disk`;
    if (unsynced === 'kept') await runCommand('sync', ['--file-system', disk]);
    else await writeFile(`${disk}/commit-the-journal`, '.', { flush: true });
    // The kernel may write meanwhile; two equal readings are of one moment.
    let [before, bytes] = [Buffer.alloc(0), await readFile(`${disk}.img`)];
    while (!bytes.equals(before)) [before, bytes] = [bytes, await readFile(`${disk}.img`)];
    await SmallMachine.#with(this.#family, (image) => writeFile(image, bytes), work);
  }

  /** The machine as a node of this version sees it. */
  seenBy(version: string): Machine {
    return {
      root: this.root,
      architecture: this.#family.architecture,
      node: { pid: NODE_PID, version, directory: '/usr/lib/skein/' },
      run: (...command) =>
        runCommand('chroot', [this.root, ...command], {
          env: ENVIRONMENT,
          deadlineMs: 120_000,
          ownGroup: true,
        }),
    };
  }

  guardOf(version: string): Guard {
    return new Guard(this.dataDir, this.seenBy(version));
  }

  /** Hands version 2 to the guard, which `BOOT` then runs. */
  async begin(contents: Contents, guard = this.guardOf('1')): Promise<void> {
    const path = `${this.root}/run/2.${this.#family.extension}`;
    await writeFile(path, await this.#family.build('2', contents));
    await guard.begin({ id: 'a', path, version: '2', confirmSeconds: 3 });
  }

  async shell(script: string): Promise<string> {
    return (await this.seenBy('').run('sh', '-ec', script)).trim();
  }

  /** Describes the package's state, files and process in a line. */
  look(): Promise<string> {
    return this.shell(`${this.#family.query}
      echo $state, $(ls /usr/lib/skein/), \
        configured $(cat /etc/configured), running $(cat /run/running)`);
  }

  async #mount(target: string, ...args: string[]): Promise<void> {
    await mkdir(target, { recursive: true });
    await runCommand('mount', [...args, target]);
    this.#mounts.push(target);
  }
}
