/** An Ingress of this controller, with the settings from its annotations and its class. */

import { keyOf } from '../../../../src/client/keys.ts';
import type { ObjectKey } from '../../../../src/client/types.ts';
import { switchesOn } from '../../../../src/resources/networking/ingress-annotation-faults.ts';
import {
  ANNOTATION_PREFIX,
  type Reading,
  readAnnotations,
  type Settings,
} from '../../../../src/resources/networking/ingress-annotations.ts';
import type { Ingress } from '../../kinds.ts';
import { cachedByVersion } from '../cache.ts';
import type { Owners } from '../ownership/owners.ts';
import type { Unfit } from '../references.ts';
import type { RoutingView } from '../translation.ts';
import type { Warnings } from '../warnings.ts';
import type { OwnClass } from './classes.ts';

export type ServedIngress = {
  readonly view: RoutingView;
  readonly owners: Owners;
  readonly ingress: Ingress;
  readonly namespace: string;
  /** `Ingress/<namespace>/<name>`. */
  readonly source: string;
  readonly settings: Settings;
  /** The class's default settings, including those that the Ingress overrides. */
  readonly defaults: Settings;
  /**
   * Set if the Ingress's paths answer 503. With `host`, so do the paths of all Ingresses of its
   * namespace on the same hosts.
   */
  readonly closes: 'ingress' | 'host' | undefined;
  /** Rules, paths and TLS hosts together. */
  readonly size: number;
  /** Its `rewrite-target` replaces the matched prefix, as it did under the old annotation prefix. */
  readonly rewritesPrefix: boolean;
  warn(reason: string, message: string): void;
};

/** Continues a message about a fault that closes paths. */
export const GETS_503 = 'requests get 503';

const SIZE_MAX = 2000;
const RESTRICTIONS: readonly (keyof Settings)[] = [
  'allowlist-source-range',
  'denylist-source-range',
  'auth-type',
  'auth-secret',
  'auth-url',
  'auth-tls-secret',
];

/**
 * Caches the parsed annotations. Whether a fault makes an Ingress answer 503 depends on the
 * features that its class switches on, so the inner map is keyed by those features.
 */
const readingsOf = cachedByVersion((_: Ingress) => new Map<string, Reading>());

/** Reads the annotations and warns of their faults. Undefined if the Ingress is too large. */
export function readIngress(
  ingress: Ingress,
  { defaults, whyClosed }: OwnClass,
  {
    view,
    owners,
    warnings,
  }: Pick<ServedIngress, 'view' | 'owners'> & { readonly warnings: Warnings },
): ServedIngress | undefined {
  const warn = (reason: string, message: string) => warnings.add(ingress, reason, message);
  const size = sizeOf(ingress);
  if (size > SIZE_MAX) {
    warn(
      'TooLarge',
      `not served: split it into Ingresses of up to ${SIZE_MAX} rules, paths and TLS hosts`,
    );
    return undefined;
  }
  const { settings: own, findings } = readingOf(ingress, defaults);
  if (whyClosed !== undefined)
    warn('InvalidParameters', `${GETS_503} because of its class: ${whyClosed}`);
  const closing = findings.filter(({ closes }) => closes !== undefined);
  for (const { reason, message } of [...closing, ...findings]) warn(reason, message);
  const closesHost = closing.some(({ closes }) => closes === 'host');
  const closes = whyClosed !== undefined || closing.length > 0 ? 'ingress' : undefined;
  const { 'auth-url': _, ...withoutAuth } = defaults;
  return {
    view,
    owners,
    ingress,
    namespace: ingress.metadata.namespace ?? '',
    source: `Ingress/${keyOf(ingress)}`,
    settings: { ...(own['enable-global-auth'] === false ? withoutAuth : defaults), ...own },
    defaults,
    closes: closesHost ? 'host' : closes,
    size,
    rewritesPrefix: rewritesPrefix(ingress, own),
    warn,
  };
}

/** True if the Ingress admits only some clients, or was meant to. */
export function isRestricted({ settings, closes }: ServedIngress): boolean {
  return closes !== undefined || RESTRICTIONS.some((name) => name in settings);
}

/** The object that a setting names. Only a class may name one of another namespace. */
export function referenceOf(
  { settings, defaults, namespace }: ServedIngress,
  setting:
    | 'auth-secret'
    | 'auth-tls-secret'
    | 'proxy-ssl-secret'
    | 'custom-headers'
    | 'auth-proxy-set-headers',
): ObjectKey | Unfit | undefined {
  const reference = settings[setting];
  if (reference === undefined) return undefined;
  const key = { namespace, ...reference };
  if (key.namespace === namespace || reference === defaults[setting]) return key;
  return { problem: `must name an object in the namespace ${namespace}` };
}

function readingOf(ingress: Ingress, defaults: Settings): Reading {
  const inherited = switchesOn((name) => defaults[name as keyof Settings]);
  const [readings, key] = [readingsOf(ingress), inherited.join()];
  const reading = readings.get(key) ?? readAnnotations(ingress.metadata.annotations, inherited);
  readings.set(key, reading);
  return reading;
}

function rewritesPrefix(
  { metadata }: Ingress,
  { 'rewrite-target': target = [] }: Settings,
): boolean {
  const [path, ...variables] = target;
  const isPlainPath = typeof path === 'string' && path.startsWith('/') && variables.length === 0;
  return isPlainPath && !metadata.annotations?.[`${ANNOTATION_PREFIX}rewrite-target`];
}

function sizeOf({ spec: { rules = [], tls = [] } }: Ingress): number {
  const paths = rules.reduce((sum, { http }) => sum + 1 + (http?.paths.length ?? 0), 0);
  return tls.reduce((sum, { hosts = [] }) => sum + Math.max(1, hosts.length), paths);
}
