/** The machine whose package is changed, and why it may refuse. */

import { fileURLToPath } from 'node:url';
import { type System, THIS_SYSTEM } from '../../../../host/upgrade-guard.ts';
import { SkeinError } from '../../../../lib/errors.ts';
import { VERSION } from '../../../../lib/version.ts';

export type Machine = System & {
  /** As dpkg names it. */
  readonly architecture: string;
  /** The service that the guard restarts and watches. Default: skein. */
  readonly service?: string;
  /** The node's process, and the directory that it runs from. */
  readonly node: { readonly pid: number; readonly version: string; readonly directory: string };
};

export const THIS_MACHINE: Machine = {
  ...THIS_SYSTEM,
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
