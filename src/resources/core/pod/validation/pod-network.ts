/**
 * Validation of a pod's network settings: DNS configuration, hostname and subdomain, and host
 * ports.
 */
import { isOneLine } from '../../../../lib/one-line.ts';
import { validateIp } from '../../../common/addresses-validation.ts';
import { addedRule, forbidden, invalid, required, tooLong } from '../../../common/field-errors.ts';
import {
  dnsLabelProblems,
  dnsSubdomainProblems,
  searchDomainProblems,
} from '../../../common/names-validation.ts';
import {
  validateChoice,
  validateGrammar,
  validateOptionalName,
} from '../../../common/values-validation.ts';
import type { HostAlias, PodSpec } from '../../../generated/kinds.ts';
import type { FieldError } from '../../../types.ts';

const DNS_POLICIES: readonly string[] = [
  'ClusterFirstWithHostNet',
  'ClusterFirst',
  'Default',
  'None',
];
/** The kernel's limit. */
const HOSTNAME_MAX = 64;
const NAMESERVERS_MAX = 3;
const SEARCHES_MAX = 32;
const SEARCH_CHARACTERS_MAX = 2048;

/** Validates a pod's network settings. `isPod`: false for a template, which may omit host ports. */
export function validatePodNetwork(
  spec: PodSpec,
  field: string,
  { isPod }: { readonly isPod: boolean },
): FieldError[] {
  return [
    ...hostPortErrors(spec, field, isPod),
    ...validateChoice(spec.dnsPolicy, DNS_POLICIES, `${field}.dnsPolicy`),
    ...dnsErrors(spec, `${field}.dnsConfig`),
    ...validateOptionalName(spec.hostname, dnsLabelProblems, `${field}.hostname`),
    ...validateOptionalName(spec.subdomain, dnsLabelProblems, `${field}.subdomain`),
    ...addedRule(overrideErrors(spec, `${field}.hostnameOverride`)),
    ...aliasErrors(spec.hostAliases ?? [], `${field}.hostAliases`),
  ];
}

function overrideErrors(spec: PodSpec, field: string): FieldError[] {
  const { hostnameOverride: name } = spec;
  if (name === undefined) return [];
  return [
    ...(['setHostnameAsFQDN', 'hostNetwork'] as const)
      .filter((other) => spec[other] === true)
      .map((other) => forbidden(field, `may not be specified when ${other} is true`)),
    ...(name.length > HOSTNAME_MAX ? [tooLong(field, HOSTNAME_MAX)] : []),
    ...validateGrammar(name, dnsSubdomainProblems, field),
  ];
}

function hostPortErrors(spec: PodSpec, field: string, isPod: boolean): FieldError[] {
  if (spec.hostNetwork !== true) return [];
  return (spec.containers ?? []).flatMap((container, index) =>
    (container.ports ?? []).flatMap(({ hostPort = 0, containerPort }, position) => {
      // A template may omit `hostPort`, because pods created from it get it by default.
      if (hostPort === containerPort || (hostPort === 0 && !isPod)) return [];
      const at = `${field}.containers[${index}].ports[${position}].hostPort`;
      return [invalid(at, hostPort, 'must match `containerPort` when `hostNetwork` is true')];
    }),
  );
}

function dnsErrors({ dnsPolicy, dnsConfig }: PodSpec, field: string): FieldError[] {
  if (dnsPolicy === 'None') {
    if (dnsConfig === undefined) {
      return [required(field, 'must provide `dnsConfig` when `dnsPolicy` is None')];
    }
    if ((dnsConfig.nameservers ?? []).length === 0) {
      const why = 'must provide at least one DNS nameserver when `dnsPolicy` is None';
      return [required(`${field}.nameservers`, why)];
    }
  }
  const { nameservers = [], searches = [], options = [] } = dnsConfig ?? {};
  const errors: FieldError[] = [];
  if (nameservers.length > NAMESERVERS_MAX) {
    const why = `must not have more than ${NAMESERVERS_MAX} nameservers`;
    errors.push(invalid(`${field}.nameservers`, nameservers, why));
  }
  nameservers.forEach((server, index) => {
    errors.push(...validateIp(server, `${field}.nameservers[${index}]`));
  });
  errors.push(...searchErrors(searches, `${field}.searches`));
  options.forEach(({ name = '' }, index) => {
    if (name === '') errors.push(required(`${field}.options[${index}]`, 'must not be empty'));
  });
  return errors;
}

/**
 * Validates the resolver options of a new pod: a line break would start another line in the pod's
 * resolv.conf. Upstream writes them unchecked. A stored pod with such an option can still be
 * updated; its node omits the option.
 */
export function validateResolverOptions({ dnsConfig }: PodSpec, field: string): FieldError[] {
  return (dnsConfig?.options ?? []).flatMap(({ name = '', value = '' }, index) =>
    Object.entries({ name, value }).flatMap(([part, text]) =>
      isOneLine(text)
        ? []
        : [invalid(`${field}[${index}].${part}`, text, 'must not contain line ends')],
    ),
  );
}

function searchErrors(searches: readonly string[], field: string): FieldError[] {
  const errors: FieldError[] = [];
  if (searches.length > SEARCHES_MAX) {
    const why = `must not have more than ${SEARCHES_MAX} search paths`;
    errors.push(invalid(field, searches, why));
  }
  if (searches.join(' ').length > SEARCH_CHARACTERS_MAX) {
    const why = `must not have more than ${SEARCH_CHARACTERS_MAX} characters (including spaces) in the search list`;
    errors.push(invalid(field, searches, why));
  }
  searches.forEach((search, index) => {
    if (search === '.') return;
    const name = search.replace(/\.$/, '');
    errors.push(...validateGrammar(name, searchDomainProblems, `${field}[${index}]`));
  });
  return errors;
}

function aliasErrors(aliases: readonly HostAlias[], field: string): FieldError[] {
  return aliases.flatMap(({ ip = '', hostnames = [] }, index) => [
    ...validateIp(ip, `${field}[${index}].ip`),
    ...hostnames.flatMap((hostname, position) =>
      validateGrammar(hostname, dnsSubdomainProblems, `${field}[${index}].hostnames[${position}]`),
    ),
  ]);
}
