/** Admission plugins for the external addresses of Services. */

import { whyNoServiceAddress, whyNoServicePort } from '../../contracts/cluster-addresses.ts';
import { invalid } from '../../resources/common/field-errors.ts';
import type { Service } from '../../resources/generated/kinds.ts';
import type { FieldError } from '../../resources/types.ts';
import { invalid as refusal, subjectOf } from '../status.ts';
import { takenAddressErrors } from './taken-addresses.ts';
import { type AdmissionPlugin, type AdmissionRequest, refuse, writing } from './types.ts';

type AddressField = { readonly field: string; readonly address: string };

/**
 * External addresses of Services (externalIPs, load balancer ingress): every node sends traffic for
 * them to the Service's pods, so they must not be addresses of the cluster or its machines, nor
 * another namespace's. Addresses that a Service already has do not block other updates.
 */
export const serviceAddresses: AdmissionPlugin = {
  name: 'ServiceAddresses',
  handles: ({ kind }, operation) =>
    kind.kind === 'Service' && kind.group === '' && operation !== 'delete',
  async validate(request) {
    validateAddresses(request, addressesInSpec);
    const errors = await takenAddressErrors(request);
    if (errors.length > 0)
      throw refusal(subjectOf(request.target), request.object.metadata.name, errors);
  },
  validateSubresource(request) {
    if (request.target.subresource === 'status') validateAddresses(request, addressesInStatus);
  },
};

function validateAddresses(
  request: AdmissionRequest,
  addressesOf: (service: Service) => readonly AddressField[],
): void {
  const { target, object } = request;
  const service = object as Service;
  const addresses = addressesOf(service);
  if (addresses.length === 0) return;
  const old = request.old as Service | undefined;
  const before = old === undefined ? [] : errorsOf(request, old, addressesOf(old));
  const known = new Set(before.map(({ badValue, detail }) => `${badValue} ${detail}`));
  const errors = errorsOf(request, service, addresses).filter(
    ({ badValue, detail }) => !known.has(`${badValue} ${detail}`),
  );
  if (errors.length > 0) throw refusal(subjectOf(target), object.metadata.name, errors);
}

function errorsOf(
  { verbs }: AdmissionRequest,
  { spec }: Service,
  addresses: readonly AddressField[],
): FieldError[] {
  const cluster = verbs.settings.clusterAddresses();
  return addresses.flatMap(({ field, address }) => {
    // Some controllers report the cluster IP as the external address.
    if (spec.clusterIPs?.includes(address)) return [];
    const why = whyNoServiceAddress(cluster, address);
    if (why !== undefined) return [invalid(field, address, why)];
    return (spec.ports ?? []).flatMap(({ port, protocol }) => {
      const taken = whyNoServicePort(cluster, address, { port, protocol });
      return taken === undefined ? [] : [invalid(field, address, taken)];
    });
  });
}

function addressesInSpec({ spec }: Service): readonly AddressField[] {
  const { type, externalIPs = [], loadBalancerIP = '' } = spec;
  return [
    ...externalIPs.map((address, index) => ({ field: `spec.externalIPs[${index}]`, address })),
    ...(type === 'LoadBalancer' && loadBalancerIP !== ''
      ? [{ field: 'spec.loadBalancerIP', address: loadBalancerIP }]
      : []),
  ];
}

function addressesInStatus({ status }: Service): readonly AddressField[] {
  return (status?.loadBalancer?.ingress ?? []).flatMap(({ ip = '' }, index) =>
    ip === '' ? [] : [{ field: `status.loadBalancer.ingress[${index}].ip`, address: ip }],
  );
}

/**
 * DenyServiceExternalIPs: externalIPs can intercept foreign traffic; this plugin refuses new ones.
 */
export const denyExternalIps: AdmissionPlugin = {
  name: 'DenyServiceExternalIPs',
  handles: writing('', 'Service', 'create', 'update'),
  validate(request) {
    const { object, old } = request;
    const present = (old as Service | undefined)?.spec.externalIPs ?? [];
    const wanted = (object as Service).spec.externalIPs ?? [];
    if (wanted.every((address) => present.includes(address))) return;
    refuse(request, 'Use of external IPs is denied by admission control');
  },
};
