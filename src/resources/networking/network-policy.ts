/** NetworkPolicies: the allowed ingress and egress traffic of pods. */

import { cidrContains, parseCidr } from '../../lib/ip.ts';
import { cidrWarnings } from '../common/address-warnings.ts';
import { validateCidr } from '../common/addresses-validation.ts';
import { AGE_COLUMN, ageCell, column, NAME_COLUMN } from '../common/columns.ts';
import { declareKind, PLAIN } from '../common/declare-kind.ts';
import { forbidden, invalid, notSupported, required } from '../common/field-errors.ts';
import { formatLabelSelector } from '../common/labels.ts';
import { olderVersion } from '../common/older-version.ts';
import { validateLabelSelector } from '../common/selectors-validation.ts';
import {
  validateOptionalChoice,
  validatePortNumber,
  validatePortOrName,
} from '../common/values-validation.ts';
import type {
  IPBlock,
  NetworkPolicy,
  NetworkPolicyPeer,
  NetworkPolicyPort,
} from '../generated/kinds.ts';
import type { FieldError } from '../types.ts';

const PROTOCOLS: readonly string[] = ['TCP', 'UDP', 'SCTP'];
const POLICY_TYPES: readonly string[] = ['Ingress', 'Egress'];

/** The declaration of NetworkPolicy. */
export const networkPolicyKind = declareKind<NetworkPolicy>({
  ...PLAIN,
  group: 'networking.k8s.io',
  version: 'v1',
  kind: 'NetworkPolicy',
  plural: 'networkpolicies',
  shortNames: ['netpol'],
  namespaced: true,
  schema: 'io.k8s.api.networking.v1.NetworkPolicy',
  served: [
    olderVersion('NetworkPolicy', 'extensions', 'v1beta1', {
      storage: 'networking.k8s.io/v1',
      lifetime: ['v1.9', 'v1.16'],
    }),
  ],
  countsGeneration: true,
  defaults: (policy) => {
    policy.spec ??= {};
    const { spec } = policy;
    spec.podSelector ??= {};
    if ((spec.policyTypes ?? []).length === 0) {
      spec.policyTypes = (spec.egress ?? []).length > 0 ? ['Ingress', 'Egress'] : ['Ingress'];
    }
    for (const { ports } of [...(spec.ingress ?? []), ...(spec.egress ?? [])]) {
      for (const port of ports ?? []) port.protocol ??= 'TCP';
    }
  },
  validate: validateNetworkPolicy,
  warnings: blockWarnings,
  columns: [NAME_COLUMN, column('Pod-Selector', 'The pods that it is about.'), AGE_COLUMN],
  cells: (policy, nowMs) => [
    policy.metadata.name,
    formatLabelSelector(policy.spec?.podSelector),
    ageCell(policy, nowMs),
  ],
});

/** Validates a NetworkPolicy. */
function validateNetworkPolicy({ spec }: NetworkPolicy): FieldError[] {
  const { podSelector, ingress = [], egress = [], policyTypes = [] } = spec ?? {};
  const errors = [
    ...validateLabelSelector(podSelector, 'spec.podSelector'),
    ...ingress.flatMap(({ ports, from }, index) =>
      ruleErrors(ports, from, { at: `spec.ingress[${index}]`, peers: 'from' }),
    ),
    ...egress.flatMap(({ ports, to }, index) =>
      ruleErrors(ports, to, { at: `spec.egress[${index}]`, peers: 'to' }),
    ),
  ];
  if (policyTypes.length > POLICY_TYPES.length) {
    const why = 'may not specify more than two policyTypes';
    return [...errors, invalid('spec.policyTypes', policyTypes, why)];
  }
  policyTypes.forEach((type, index) => {
    if (POLICY_TYPES.includes(type)) return;
    errors.push(notSupported(`spec.policyTypes[${index}]`, type, POLICY_TYPES));
  });
  return errors;
}

function blockWarnings({ spec }: NetworkPolicy): string[] {
  const ofPeers = (peers: readonly NetworkPolicyPeer[] | undefined, at: string) =>
    (peers ?? []).flatMap(({ ipBlock: { cidr, except = [] } = { cidr: '' } }, peer) => [
      ...cidrWarnings(cidr, `${at}[${peer}].ipBlock.cidr`),
      ...except.flatMap((part, index) =>
        cidrWarnings(part, `${at}[${peer}].ipBlock.except[${index}]`),
      ),
    ]);
  return [
    ...(spec?.ingress ?? []).flatMap(({ from }, rule) =>
      ofPeers(from, `spec.ingress[${rule}].from`),
    ),
    ...(spec?.egress ?? []).flatMap(({ to }, rule) => ofPeers(to, `spec.egress[${rule}].to`)),
  ];
}

function ruleErrors(
  ports: readonly NetworkPolicyPort[] = [],
  peers: readonly NetworkPolicyPeer[] = [],
  names: { readonly at: string; readonly peers: string },
): FieldError[] {
  return [
    ...ports.flatMap((port, index) => portErrors(port, `${names.at}.ports[${index}]`)),
    ...peers.flatMap((peer, index) => peerErrors(peer, `${names.at}.${names.peers}[${index}]`)),
  ];
}

function portErrors({ protocol, port, endPort }: NetworkPolicyPort, at: string): FieldError[] {
  const errors = validateOptionalChoice(protocol, PROTOCOLS, `${at}.protocol`);
  const portFailures = port === undefined ? [] : validatePortOrName(port, `${at}.port`);
  if (endPort === undefined) return [...errors, ...portFailures];
  const end = `${at}.endPort`;
  if (typeof port !== 'number') {
    const what = port === undefined ? 'not specified' : 'non-numeric';
    const why = `may not be specified when \`port\` is ${what}`;
    return [...errors, invalid(end, endPort, why), ...portFailures];
  }
  // Upstream's error quotes the value of `port`, not that of `endPort`.
  const why = 'must be greater than or equal to `port`';
  const order = endPort < port ? [invalid(end, port, why)] : [];
  return [...errors, ...portFailures, ...order, ...validatePortNumber(endPort, end)];
}

function peerErrors(peer: NetworkPolicyPeer, at: string): FieldError[] {
  const { podSelector, namespaceSelector, ipBlock } = peer;
  const errors = [
    ...validateLabelSelector(podSelector, `${at}.podSelector`),
    ...validateLabelSelector(namespaceSelector, `${at}.namespaceSelector`),
    ...(ipBlock === undefined ? [] : blockErrors(ipBlock, `${at}.ipBlock`)),
  ];
  const selects = podSelector !== undefined || namespaceSelector !== undefined;
  if (!selects && ipBlock === undefined) errors.push(required(at, 'must specify a peer'));
  if (selects && ipBlock !== undefined) {
    errors.push(forbidden(at, 'may not specify both ipBlock and another peer'));
  }
  return errors;
}

function blockErrors({ cidr = '', except = [] }: IPBlock, at: string): FieldError[] {
  if (cidr === '') return [required(`${at}.cidr`)];
  const errors = validateCidr(cidr, `${at}.cidr`);
  if (errors.length > 0) return errors;
  return except.flatMap((part, index) => {
    const found = validateCidr(part, `${at}.except[${index}]`);
    if (found.length > 0 || isWithin(part, cidr)) return found;
    return [invalid(`${at}.except[${index}]`, part, 'must be a strict subset of `cidr`')];
  });
}

function isWithin(part: string, whole: string): boolean {
  const [inner, outer] = [parseCidr(part), parseCidr(whole)];
  if (inner === undefined || outer === undefined) return false;
  return inner.bits > outer.bits && cidrContains(`${outer.address}/${outer.bits}`, inner.address);
}
