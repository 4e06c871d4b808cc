/** The machine whose package is changed, and why it may refuse. */

import { fileURLToPath } from 'node:url';
import { SkeinError } from '../../../../lib/errors.ts';
import { runCommand } from '../../../../lib/linux/command.ts';
import { VERSION } from '../../../../lib/version.ts';

export type Machine = {
  /** Precedes the absolute paths of the system; empty except in tests. */
  readonly root: string;
  /** As `runCommand`, in that root. */
  readonly run: (program: string, ...args: string[]) => Promise<string>;
  /** As dpkg names it. */
  readonly architecture: string;
  /** The service that the guard restarts and watches. Default: skein. */
  readonly service?: string;
  /** The node's process, and the directory that it runs from. */
  readonly node: { readonly pid: number; readonly version: string; readonly directory: string };
};

const COMMAND_DEADLINE_MS = 120_000;

export const THIS_MACHINE: Machine = {
  root: '',
  run: (program, ...args) =>
    runCommand(program, args, {
      deadlineMs: COMMAND_DEADLINE_MS,
      env: { PATH: '/usr/sbin:/usr/bin:/sbin:/bin', LC_ALL: 'C' },
    }),
  architecture: process.arch === 'x64' ? 'amd64' : process.arch,
  node: {
    pid: process.pid,
    version: VERSION,
    directory: fileURLToPath(new URL('../../../../../', import.meta.url)),
  },
};

type Reason =
  | 'PackageUnavailable'
  | 'DigestMismatch'
  | 'PackageTooLarge'
  | 'UntrustedSignature'
  | 'WrongPackage'
  | 'WrongArchitecture'
  | 'FeatureLevelUnsupported'
  | 'NotPackaged'
  | 'NotAService'
  | 'NodeOnMachine'
  | 'Downgrade'
  | 'SettingsInvalid'
  | 'PackageStateUnclean'
  | 'DpkgUnavailable'
  | 'DependenciesMissing'
  | 'DiskSpaceLow'
  | 'InstallationUnderWay';

/** Why a package is not installed here. The remedy follows the message's last semicolon. */
export class Refusal extends SkeinError {
  readonly reason: Reason;

  constructor(reason: Reason, message: string, cause?: unknown) {
    super('config-invalid', message, { cause });
    this.reason = reason;
  }
}
