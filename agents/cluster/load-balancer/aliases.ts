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

/** For each Skein annotation that the Service lacks, the alias that it has instead, if any. */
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

/** The Service's sharing key, from Skein's annotation or an alias; undefined if it has none. */
export function sharingKeyOf({ metadata: { annotations = {} } }: Service): string | undefined {
  const keys = [SHARING_KEY_ANNOTATION, ...BALANCER_ALIASES.sharingKey];
  return keys.map((key) => annotations[key]).find(Boolean);
}
