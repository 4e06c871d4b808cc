/** Reads the files that access settings name, and keeps those that are reloaded. */

import type { FollowedSource } from '../../api/access/files/access-file.ts';
import type { Clock } from '../../lib/clock.ts';
import { readTextFile } from '../../lib/decode-text.ts';
import { goDurationMs } from '../../lib/duration.ts';
import { messageOf, SkeinError } from '../../lib/errors.ts';
import type { Followed } from '../../lib/follow-files.ts';
import type { Logger } from '../../lib/logger.ts';
import type { AccessConfig } from '../../settings/access-settings.ts';
import { flagOf } from '../../settings/settings.ts';
import { AccessMeanings } from './access-meanings.ts';

export type AccessComponents = {
  readonly clock: Clock;
  readonly log: Logger;
  readonly followed: FollowedFiles;
};

type FileKey = keyof AccessConfig & `${string}${'File' | 'Config'}`;

/** The configurations that are reloaded while the node runs. */
export class FollowedFiles {
  /** Also of the files that are read only at the start. */
  readonly meanings = new AccessMeanings();
  readonly #all: Followed[] = [];
  readonly #isOffline: boolean;

  /** With `isOffline`, no server is called before a request needs it. */
  constructor({ isOffline = false } = {}) {
    this.#isOffline = isOffline;
  }

  add<T extends Followed>(one: T): T {
    this.#all.push(one);
    if (!this.#isOffline) one.connect?.();
    return one;
  }

  /** The files that are broken, and the issuers and webhooks that fail. */
  problem(): string | undefined {
    return this.#all.flatMap((one) => one.problem() ?? []).join('; ') || undefined;
  }

  stop(): void {
    for (const one of this.#all) one.stop();
  }
}

export const sourceOf = (config: AccessConfig, key: FileKey): string =>
  `${flagOf(key)}: ${config[key]}`;
export const msOf = (duration: string): number => Number(goDurationMs(duration));

/** The options for reloading the file of a setting. */
export function followedAs(
  { followed }: AccessComponents,
  config: AccessConfig,
  key: FileKey,
): FollowedSource {
  return {
    source: sourceOf(config, key),
    onMeaning: (meaning) => followed.meanings.set(key, meaning),
  };
}

/** The content of a file with CA certificates. */
export async function authoritiesOf(
  { followed }: AccessComponents,
  config: AccessConfig,
  key: FileKey,
) {
  const pem = await contentOf(config, key);
  if (pem === undefined) return undefined;
  const { fingerprintsOf } = await import('../../api/access/files/config-file.ts');
  followed.meanings.set(key, fingerprintsOf(pem));
  return pem;
}

/** Throws config-invalid if only one of two settings is given. */
export function together(hasOne: boolean, hasOther: boolean, both: string): void {
  if (hasOne !== hasOther) throw new SkeinError('config-invalid', `${both} belong together`);
}

/** Undefined if the setting names no file. Rejects with config-invalid. */
export async function contentOf(config: AccessConfig, key: FileKey): Promise<string | undefined> {
  return config[key] === '' ? undefined : named(flagOf(key), () => readTextFile(config[key]));
}

/** Turns an error of `work` into config-invalid, with `source` before its message. */
export async function named<T>(source: string, work: () => T | Promise<T>): Promise<T> {
  try {
    return await work();
  } catch (cause) {
    throw new SkeinError('config-invalid', `${source}: ${messageOf(cause)}`, { cause });
  }
}
