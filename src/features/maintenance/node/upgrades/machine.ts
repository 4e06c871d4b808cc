/** The machine whose package is changed, and why it may refuse. */

import { existsSync, readFileSync } from 'node:fs';
import { fileURLToPath } from 'node:url';
import { RPM_MARKER } from '../../../../extension/package-architectures.ts';
import { type System, THIS_SYSTEM } from '../../../../host/upgrade-guard.ts';
import { ARCHITECTURE } from '../../../../lib/architecture.ts';
import { messageOf, SkeinError } from '../../../../lib/errors.ts';
import { VERSION } from '../../../../lib/version.ts';

export type Machine = System & {
  /** The architecture as the installed package names it. The name also tells deb from rpm. */
  readonly architecture: string;
  /** The service that the guard restarts and watches. Default: skein. */
  readonly service?: string;
  /** The node's process, and the directory that it runs from. */
  readonly node: { readonly pid: number; readonly version: string; readonly directory: string };
};

const DIRECTORY = fileURLToPath(new URL('../../../../../', import.meta.url));

export const THIS_MACHINE: Machine = {
  ...THIS_SYSTEM,
  architecture: ownArchitecture(),
  node: {
    pid: process.pid,
    version: VERSION,
    directory: DIRECTORY,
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
  | 'RpmUnavailable'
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

/** For `catch`: makes a Refusal of any error. */
export const refuse =
  (reason: Refusal['reason'], before = '') =>
  (error: unknown): never => {
    throw new Refusal(reason, before + messageOf(error));
  };

function ownArchitecture(): string {
  const marker = DIRECTORY + RPM_MARKER;
  return existsSync(marker) ? readFileSync(marker, 'utf8').trim() : ARCHITECTURE;
}
