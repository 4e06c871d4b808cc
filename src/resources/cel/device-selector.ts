/** CEL selectors of DeviceClasses and ResourceClaims: expressions about one `device`. */

import { toBigInt } from '../../lib/exact-json.ts';
import type { DeviceAttribute } from '../generated/kinds.ts';
import type { Environment } from './checker.ts';
import { JsonMap } from './json.ts';
import { QUANTITY, quantityValue } from './library/quantities.ts';
import { Version } from './library/versions.ts';
import { EXPRESSION_COST_MAX } from './meter.ts';
import { analyze, compile, type Program } from './program.ts';
import { ANY, BOOL, namedType, objectType, STRING, type Type, typeText } from './types.ts';
import { BuiltMap, typeNameOf, type Value } from './values.ts';

/** A device of a ResourceSlice, with the slice's driver. */
export type SelectedDevice = {
  readonly driver: string;
  readonly attributes?: Readonly<Record<string, DeviceAttribute>> | undefined;
  readonly capacity?: Readonly<Record<string, { readonly value: string | number }>> | undefined;
};

export type DeviceSelector = (device: SelectedDevice) => { matches: boolean } | { error: string };

/** The `sizeMax` values in these types are the limits that ResourceSlices have. */
const DOMAIN = { ...STRING, sizeMax: 63 };
const IDENTIFIER = { ...STRING, sizeMax: 32 };
const mapOf = (key: Type, value: Type): Type => ({ ...namedType('map', key, value), sizeMax: 32 });
const DEVICE = objectType('kubernetes.DRADevice', {
  driver: DOMAIN,
  attributes: mapOf(DOMAIN, mapOf(IDENTIFIER, { ...ANY, sizeMax: 64 })),
  capacity: mapOf(DOMAIN, mapOf(IDENTIFIER, namedType(QUANTITY))),
});
const ENVIRONMENT: Environment = { variables: { device: DEVICE }, extensions: ['bindings'] };

/** Validates a new selector. It must compile, yield a bool, and stay within the cost limit. */
export function deviceSelectorError(
  expression: string,
): { kind: 'invalid' | 'forbidden'; detail: string } | undefined {
  const invalid = (detail: string) => ({ kind: 'invalid', detail }) as const;
  const found = analyze(expression, ENVIRONMENT);
  if (found.issues !== undefined) return invalid(`compilation failed: ${found.issues}`);
  const { type, constantError } = found;
  if (type.name !== BOOL.name && type.name !== ANY.name) {
    return invalid(`must evaluate to bool or the unknown type, not ${typeText(type, 'full')}`);
  }
  if (constantError !== undefined) return invalid(`program instantiation failed: ${constantError}`);
  if (found.estimate(DEVICE) <= EXPRESSION_COST_MAX) return undefined;
  return { kind: 'forbidden', detail: 'too complex, exceeds cost limit' };
}

/** A stored selector, compiled at its first use. It throws only if the work budget is exceeded. */
export function compileDeviceSelector(expression: string): DeviceSelector {
  let program: Program | undefined;
  return ({ driver, attributes = {}, capacity = {} }) => {
    program ??= compile(expression, ENVIRONMENT);
    const device = new BuiltMap();
    device.set('driver', driver);
    device.set('attributes', byDomain(driver, attributes, attributeValue));
    device.set(
      'capacity',
      byDomain(driver, capacity, ({ value }) => quantityValue(String(value))),
    );
    const { value, error } = program.run(new Map([['device', device]]));
    if (error !== undefined) return { error };
    if (typeof value === 'boolean') return { matches: value };
    return { error: `CEL result of type ${typeNameOf(value)} could not be converted to bool` };
  };
}

/** An unknown domain reads as an empty map, but is not `in` the map. */
class Domains extends BuiltMap {
  override select(key: Value): Value {
    return this.get(key) ?? new BuiltMap();
  }
}

/**
 * Groups attributes or capacities by the domain of their names (`domain/name`). A name without a
 * domain belongs to the driver's domain.
 */
function byDomain<T>(
  driver: string,
  named: Readonly<Record<string, T>>,
  convert: (member: T) => Value,
): Domains {
  const domainOf = (name: string) =>
    name.includes('/') ? name.slice(0, name.indexOf('/')) : driver;
  const domains = new Domains();
  for (const [domain, entries] of Map.groupBy(Object.entries(named), ([name]) => domainOf(name))) {
    const members = entries.map(([name, member]) => [name.slice(name.indexOf('/') + 1), member]);
    domains.set(domain, new JsonMap(Object.fromEntries(members), (member) => convert(member as T)));
  }
  return domains;
}

function attributeValue({ int, bool, string, version }: DeviceAttribute): Value {
  if (int !== undefined) return toBigInt(int);
  return version === undefined ? (bool ?? string ?? null) : new Version(version);
}
