/** EndpointSlices: the endpoints of a Service, in slices of limited size. */

import { isIP } from 'node:net';
import {
  specialAddressErrors,
  validateCanonicalIp,
  validateIp,
} from '../common/addresses-validation.ts';
import { AGE_COLUMN, ageCell, column, listCell, NAME_COLUMN } from '../common/columns.ts';
import { countGeneration, declareKind, PLAIN, startGeneration } from '../common/declare-kind.ts';
import { repeats } from '../common/equality.ts';
import { duplicate, invalid, required, tooMany } from '../common/field-errors.ts';
import {
  dnsLabelProblems,
  dnsSubdomainProblems,
  labelKeyProblems,
  labelValueProblems,
} from '../common/names-validation.ts';
import { olderVersion } from '../common/older-version.ts';
import {
  validateChoice,
  validateGrammar,
  validateOptionalChoice,
  validateOptionalName,
  validateUnchanged,
} from '../common/values-validation.ts';
import { PROTOCOLS } from '../core/service/endpoints.ts';
import type { Endpoint, EndpointSlice } from '../generated/kinds.ts';
import type { FieldError } from '../types.ts';

const UNSET = '<unset>';
const ZONE = 'topology.kubernetes.io/zone';
const HOST = 'kubernetes.io/hostname';

/** In v1beta1, `topology` labels located an endpoint. */
type OldEndpoint = Endpoint & { topology?: Record<string, string> };

const ADDRESS_TYPES: readonly string[] = ['FQDN', 'IPv4', 'IPv6'];
const SLICE_ENDPOINTS_MAX = 1000;
const SLICE_ADDRESSES_MAX = 100;
const SLICE_PORTS_MAX = 20_000;
const HINTS_MAX = 8;

/** The declaration of EndpointSlice. */
export const endpointSliceKind = declareKind<EndpointSlice>({
  ...PLAIN,
  group: 'discovery.k8s.io',
  version: 'v1',
  kind: 'EndpointSlice',
  plural: 'endpointslices',
  namespaced: true,
  schema: 'io.k8s.api.discovery.v1.EndpointSlice',
  served: [
    olderVersion<EndpointSlice>('EndpointSlice', 'discovery.k8s.io', 'v1beta1', {
      storage: 'discovery.k8s.io/v1',
      lifetime: ['v1.21', 'v1.25'],
      convert: {
        toStorage: ({ endpoints }) => endpoints?.forEach(placeFromTopology),
        fromStorage: ({ endpoints }) => endpoints?.forEach(placeToTopology),
      },
    }),
  ],
  countsGeneration: true,
  defaults: (slice) => {
    for (const port of slice.ports ?? []) {
      port.name ??= '';
      port.protocol ??= 'TCP';
    }
  },
  prepareCreate: startGeneration,
  prepareUpdate: (slice, old) => countGeneration(generationFields(slice), generationFields(old)),
  validate: validateEndpointSlice,
  validateUpdate: validateEndpointSliceUpdate,
  warnings: ({ addressType }) =>
    addressType === 'FQDN' ? ['spec.addressType: FQDN endpoints are deprecated'] : [],
  columns: [
    NAME_COLUMN,
    column('AddressType', 'Kind of the addresses.'),
    column('Ports', 'Ports of every endpoint.'),
    column('Endpoints', 'Addresses of the endpoints.'),
    AGE_COLUMN,
  ],
  cells: (slice, nowMs) => [
    slice.metadata.name,
    slice.addressType ?? '',
    listCell((slice.ports ?? []).map(({ port }) => (port === undefined ? '*' : String(port)))) ||
      UNSET,
    listCell((slice.endpoints ?? []).flatMap(({ addresses }) => addresses ?? [])) || UNSET,
    ageCell(slice, nowMs),
  ],
});

/** The part whose changes increment the generation. It includes labels, which name the Service. */
function generationFields({ metadata, endpoints, ports }: EndpointSlice) {
  return { metadata, spec: { endpoints, ports, labels: metadata.labels } };
}

function placeFromTopology(endpoint: OldEndpoint): void {
  const { topology, nodeName } = endpoint;
  delete endpoint.topology;
  if (topology === undefined) return;
  const { [ZONE]: zone, ...rest } = topology;
  if (zone !== undefined) endpoint.zone = zone;
  if (nodeName !== undefined && rest[HOST] === nodeName) delete rest[HOST];
  if (Object.keys(rest).length > 0) endpoint.deprecatedTopology = rest;
}

function placeToTopology(endpoint: OldEndpoint): void {
  const { zone, nodeName, deprecatedTopology } = endpoint;
  delete endpoint.zone;
  delete endpoint.deprecatedTopology;
  const topology = {
    ...deprecatedTopology,
    ...(zone === undefined ? {} : { [ZONE]: zone }),
    ...(nodeName === undefined ? {} : { [HOST]: nodeName }),
  };
  if (Object.keys(topology).length > 0) endpoint.topology = topology;
}

/** Validates an EndpointSlice. */
function validateEndpointSlice(slice: EndpointSlice): FieldError[] {
  const type = slice.addressType ?? '';
  const errors = validateChoice(type, ADDRESS_TYPES, 'addressType');
  const endpoints = slice.endpoints ?? [];
  if (endpoints.length > SLICE_ENDPOINTS_MAX) {
    errors.push(tooMany('endpoints', endpoints.length, SLICE_ENDPOINTS_MAX));
  }
  endpoints.forEach((endpoint, index) => {
    errors.push(...endpointErrors(endpoint, type, `endpoints[${index}]`));
  });
  return [...errors, ...slicePortErrors(slice)];
}

/** Validates an update: `addressType` is immutable. */
function validateEndpointSliceUpdate(slice: EndpointSlice, old: EndpointSlice): FieldError[] {
  return validateUnchanged(slice.addressType, old.addressType, 'addressType');
}

function endpointErrors(endpoint: Endpoint, type: string, at: string): FieldError[] {
  const { addresses = [], hostname, nodeName, hints } = endpoint;
  const errors: FieldError[] = [];
  if (addresses.length === 0) {
    errors.push(required(`${at}.addresses`, 'must contain at least 1 address'));
  } else if (addresses.length > SLICE_ADDRESSES_MAX) {
    errors.push(tooMany(`${at}.addresses`, addresses.length, SLICE_ADDRESSES_MAX));
  }
  addresses.forEach((address, index) => {
    errors.push(...sliceAddressErrors(address, type, `${at}.addresses`, index));
  });
  return [
    ...errors,
    ...validateGrammar(nodeName, dnsSubdomainProblems, `${at}.nodeName`),
    ...validateGrammar(hostname, dnsLabelProblems, `${at}.hostname`),
    ...hintErrors(hints?.forZones, labelValueProblems, `${at}.hints.forZones`),
    ...hintErrors(hints?.forNodes, dnsSubdomainProblems, `${at}.hints.forNodes`),
  ];
}

function sliceAddressErrors(
  address: string,
  type: string,
  field: string,
  index: number,
): FieldError[] {
  const at = `${field}[${index}]`;
  if (type === 'FQDN') return domainErrors(address, at);
  if (type !== 'IPv4' && type !== 'IPv6') return [];
  const errors = type === 'IPv6' ? validateCanonicalIp(address, at) : validateIp(address, at);
  if (errors.length > 0) return errors;
  const isFitting = isIP(address) === (type === 'IPv6' ? 6 : 4);
  return [
    ...(isFitting ? [] : [invalid(field, address, `must be an ${type} address`)]),
    ...specialAddressErrors(address, at),
  ];
}

function domainErrors(domain: string, at: string): FieldError[] {
  if (domain === '') return [required(at)];
  const name = domain.replace(/\.$/, '');
  const problems = dnsSubdomainProblems(name);
  if (problems.length > 0) return [invalid(at, name, problems.join(','))];
  if (name.includes('.')) return [];
  return [invalid(at, name, 'should be a domain with at least two segments separated by dots')];
}

function hintErrors(
  hints: readonly { readonly name: string }[] | undefined,
  problemsOf: (name: string) => string[],
  field: string,
): FieldError[] {
  const names = (hints ?? []).map(({ name = '' }) => name);
  if (names.length > HINTS_MAX) return [tooMany(field, names.length, HINTS_MAX)];
  const isRepeated = repeats(names);
  return names.flatMap((name, index) => {
    const at = `${field}[${index}].name`;
    return [
      ...(isRepeated[index] ? [duplicate(at, name)] : []),
      ...validateGrammar(name, problemsOf, at),
    ];
  });
}

function slicePortErrors(slice: EndpointSlice): FieldError[] {
  const ports = slice.ports ?? [];
  const errors: FieldError[] = [];
  if (ports.length > SLICE_PORTS_MAX) {
    errors.push(tooMany('ports', ports.length, SLICE_PORTS_MAX));
  }
  const names = new Set<string>();
  ports.forEach((port, index) => {
    const at = `ports[${index}]`;
    const name = port.name ?? '';
    errors.push(...validateOptionalName(name, dnsLabelProblems, `${at}.name`));
    if (names.has(name)) errors.push(duplicate(`${at}.name`, name));
    names.add(name);
    errors.push(...validateOptionalChoice(port.protocol, PROTOCOLS, `${at}.protocol`));
    errors.push(...validateGrammar(port.appProtocol, labelKeyProblems, `${at}.appProtocol`));
  });
  return errors;
}
