/** What this replica's access settings mean, as digests that the replicas compare. */

import { createHmac } from 'node:crypto';
import { goDurationMs } from '../../lib/duration.ts';
import type { AccessDigests } from '../../membership/access-comparison/differences.ts';
import { ACCESS_SETTINGS } from '../../settings/access-settings.ts';
import { flagOf, type NodeConfig, type SettingKey } from '../../settings/settings.ts';

/** These limit a node's load or choose where it serves, and decide on no request's outcome. */
const OF_EACH_NODE: readonly string[] = ['maxRequestsInflight', 'console'];
const COMPARED = [
  ...Object.keys(ACCESS_SETTINGS).filter((key) => !OF_EACH_NODE.includes(key)),
  ...['enableAdmissionPlugins', 'disableAdmissionPlugins'],
  ...['auditPolicyFile', 'auditWebhookConfigFile'],
] as readonly SettingKey[];
const NAMES_A_FILE = /(File|Config)$/;
/** The lists whose order has no effect. */
const IS_SET = /(AdmissionPlugins|AllowedNames|RequiredClaim)$/;

/** The meanings of the files that are in force, by their settings. */
export class AccessMeanings {
  readonly #ofFiles = new Map<SettingKey, unknown>();
  #listener: (() => void) | undefined;

  /** `meaning` is JSON, and has neither paths nor a node's own credentials. */
  set(key: SettingKey, meaning: unknown): void {
    this.#ofFiles.set(key, meaning);
    this.#listener?.();
  }

  /**
   * Returns a function that gives the current digests, and calls `onChange` after each reload. The
   * digests are keyed by `clusterId`, so that those of two clusters tell nothing about each other.
   */
  digests(config: NodeConfig, clusterId: string, onChange: () => void): () => AccessDigests {
    let cached: AccessDigests | undefined;
    this.#listener = () => {
      cached = undefined;
      onChange();
    };
    const digestOf = (key: SettingKey) => {
      const value = config[key];
      const isFile = NAMES_A_FILE.test(key);
      const meaning = isFile ? this.#ofFiles.get(key) : meaningOfFlag(key, value);
      const digest = createHmac('sha256', clusterId).update(JSON.stringify([key, meaning]));
      const shown = String(value) === '' ? 'not set' : isFile ? String(value) : undefined;
      return [flagOf(key), { digest: digest.digest('base64'), ...(shown && { shown }) }] as const;
    };
    return () => {
      cached ??= Object.fromEntries(COMPARED.map(digestOf));
      return cached;
    };
  }
}

function meaningOfFlag(key: SettingKey, value: unknown): unknown {
  if (key.endsWith('Ttl')) return goDurationMs(String(value));
  return IS_SET.test(key) && Array.isArray(value) ? [...new Set(value)].sort() : value;
}
