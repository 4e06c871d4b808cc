/** Reads what a Service asks for from the annotations of other load balancers too. Pure. */

import { BALANCER_ALIASES } from '../../../src/resources/foreign/balancer-settings.ts';
import {
  ADDRESSES_ANNOTATION,
  POOL_ANNOTATION,
  SHARING_KEY_ANNOTATION,
} from '../../common/address-pools.ts';
import type { Service } from '../../common/kinds.ts';

const ALIASES: readonly (readonly [own: string, aliases: readonly string[]])[] = [
  [ADDRESSES_ANNOTATION, BALANCER_ALIASES.addresses],
  [POOL_ANNOTATION, BALANCER_ALIASES.pool],
];

/** The annotations that stand in for one of ours which the Service lacks. */
export function aliasesOf({ metadata }: Service): { own: string; alias: string }[] {
  const { annotations = {} } = metadata;
  return ALIASES.flatMap(([own, aliases]) => {
    const alias = own in annotations ? undefined : aliases.find((key) => annotations[key]);
    return alias === undefined ? [] : { own, alias };
  });
}

/** The Service with the values of `aliasesOf` under our own keys. */
export function withAliasesResolved(service: Service): Service {
  const aliases = aliasesOf(service);
  if (aliases.length === 0) return service;
  const annotations = { ...service.metadata.annotations };
  for (const { own, alias } of aliases) annotations[own] = annotations[alias] ?? '';
  return { ...service, metadata: { ...service.metadata, annotations } };
}

/** Undefined if the Service has none. */
export function sharingKeyOf({ metadata: { annotations = {} } }: Service): string | undefined {
  const keys = [SHARING_KEY_ANNOTATION, ...BALANCER_ALIASES.sharingKey];
  return keys.map((key) => annotations[key]).find(Boolean);
}
