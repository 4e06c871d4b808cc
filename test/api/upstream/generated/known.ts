/** The differences on generated input that stay, with their reasons. */

import { milliOf, parseQuantity, quantityOf } from '../../../../src/resources/common/quantity.ts';
import type { Finding } from './compare.ts';

/** Fields that sequences never change: they identify the object, or affect all other objects. */
export const LEFT_ALONE =
  /^(apiVersion|kind|managedFields|resourceVersion|uid|selfLink|generateName|globalDefault)$/;

/**
 * Matches the required fields that an answer may lack, because upstream takes an object without
 * them too, and answers with null: a condition's time, the endpoints of an EndpointSlice, and the
 * eventTime of an Event that was written in the core group.
 */
export const KNOWN_GAP = /^\/(status\/conditions\/\d+\/lastTransitionTime|endpoints|eventTime)$/;

/** Each condition that is given must hold. The patterns see values as JSON, and refusals as lines. */
type Known = {
  readonly why: string;
  /** The step's method, path and body. */
  readonly request?: RegExp;
  readonly place?: RegExp;
  readonly theirs?: RegExp;
  readonly ours?: RegExp;
  readonly holds?: (theirs: unknown, ours: unknown) => boolean;
};

const NONE = /^undefined$/;
const ACCEPTED = /^20[01] /;
/** Warnings that Skein adds. */
const OWN_WARNING =
  /Skein|skein|has no effect|: dropped|nodes (have|cannot|do not)|there is no IngressClass|is not a valid time|externalIPs is deprecated|taints\[\d+\]/;

const KNOWN: readonly Known[] = [
  // What is written for the same value.
  {
    why: 'Go writes null, or a structure of zeros, where Skein leaves the field out',
    ours: NONE,
    holds: (theirs) => theirs === null || (typeof theirs === 'object' && isBlank(theirs)),
  },
  { why: 'Go writes null for an empty list that is required', theirs: /^null$/, ours: /^\[\]$/ },
  {
    why: 'Go writes null for the zero time in a map',
    theirs: /^null$/,
    ours: /^"0001-01-01T00:00:00Z"$/,
    place: /disruptedPods/,
  },
  {
    why: 'Go keeps some spellings of a quantity, such as 1.500 and 01Gi. Skein stores the canonical one, so that equal amounts are equal texts, and caps all at 2^63 - 1',
    holds: (theirs, ours) =>
      typeof theirs === 'string' &&
      typeof ours === 'string' &&
      parseQuantity(theirs) !== undefined &&
      parseQuantity(theirs)?.nanos === parseQuantity(ours)?.nanos,
  },
  {
    why: 'upstream rounds amounts of resources up to thousandths. That would change stored pods, whose resources are immutable',
    holds: (theirs, ours) =>
      typeof theirs === 'string' &&
      typeof ours === 'string' &&
      /^-?\d+(n|u|e-[69])$/.test(ours) &&
      parseQuantity(theirs) !== undefined &&
      Math.abs(milliOf(quantityOf(theirs)) - milliOf(quantityOf(ours))) <= 1,
  },
  {
    why: 'Go writes these optional fields even when they are empty',
    place: /\/(serviceName|reportingComponent|reportingInstance|runtimeHandlers\/\d+\/name)$/,
    theirs: /^""$/,
    ours: NONE,
  },
  {
    why: 'a JSON patch cannot add to a structure that Skein leaves out',
    request: /^json \S*nodes\/.*\/status\//s,
    theirs: ACCEPTED,
    ours: /the server rejected our request/,
  },
  {
    why: "upstream defaults a Job's labels whenever it reads the Job, and Skein when its spec is written",
    request: /jobs\/[\w-]+\/status/,
    place: /metadata\/labels$/,
    ours: NONE,
  },
  {
    why: 'v1beta1, which is still served here, shows it as the topology',
    place: /deprecatedTopology$/,
    theirs: NONE,
  },
  {
    why: 'the JSON in these annotations has its fields in another order, and Go also writes the unset ones',
    place: /annotations\/autoscaling\.alpha\.kubernetes\.io/,
    theirs: /^"/,
    ours: /^"/,
  },
  {
    why: 'Skein warns of fields that it does not obey, of times that it corrects, and as 1.37 does',
    place: /^\/warning$/,
    holds: (theirs, ours) =>
      String(ours ?? '')
        .split('\n')
        .filter((line) => !OWN_WARNING.test(line))
        .join('\n') === (theirs ?? ''),
  },

  // What only Skein accepts.
  {
    why: "an integer may be written as 1.0 or 1e3: JavaScript's parser does not tell these from 1 and 1000",
    theirs: /cannot unmarshal number -?(\d+\.0|\d+e-?\d+) into/,
  },
  {
    why: 'a quantity may hold an escape of JSON, which Go does not resolve there',
    theirs: /quantities must match/,
    request: /\\u00|\\n"/,
  },
  {
    why: 'earlier releases stored these times, and their objects stay writable: Skein corrects them, with a warning',
    theirs: /parsing time|cannot parse|(day|hour) out of range/,
    request: /""|2021-02-29|2020-04-31|T24:00/,
  },

  {
    why: 'YAML may have the escapes of JSON for a slash and for surrogates',
    theirs: /invalid Unicode character escape|found unknown escape character/,
  },
  {
    why: 'an apply may give bytes as a list of numbers, as other writes may',
    request: /^apply .*\[(120,121|null)?\]/s,
    theirs: /expected string, got &value/,
  },
  {
    why: 'the Scale of a custom resource takes a strategic merge patch, as any other Scale',
    request: /^strategic \S*gadget\/scale/,
    theirs: /^415/,
  },
  {
    why: 'a write to a subresource ignores the metadata of a deletion, and so does any write with the zero time',
    request: /^\w+ \S+\/(status|resize|ephemeralcontainers|approval|finalize|scale)\b|0001-01-01/,
    theirs: /metadata\.deletion\w+: Invalid value/,
  },
  {
    why: 'v1beta1, which upstream serves no longer, has these values by default, and its objects are served in v1 as well',
    theirs:
      /sideEffects: Unsupported value: \\"(Some|Unknown)|spec\.preserveUnknownFields: Invalid/,
  },
  {
    why: "every node of Skein resizes pods; upstream infers from a container's status that its node cannot",
    theirs: /node without support for resize/,
  },

  {
    why: 'a Scale may omit its name, and a custom resource its apiVersion: the path has them',
    request: /\/scale|gadgets/,
    theirs: /was undeterminable|API version in the data \(\)/,
  },
  {
    why: 'an apply drops a null from a custom resource, as other writes do',
    request: /^apply \S*gadgets/,
    theirs: /Invalid value: \\"null\\"/,
    ours: ACCEPTED,
  },
  {
    why: 'an absent collisionCount counts as zero',
    theirs: /collisionCount: Invalid value: 0: cannot be decremented/,
    ours: ACCEPTED,
  },

  // What only Skein refuses.
  {
    why: 'an item of a strategic merge patch needs a merge key that is not null',
    request: /^strategic .*null/s,
    ours: /does not contain declared merge key/,
  },
  {
    why: 'a LimitRange needs a name; upstream makes one up',
    request: /^POST \S*limitranges/,
    ours: /metadata\.name: Required value/,
  },
  {
    why: 'the exponent of a quantity is at most 40, so that no request makes the server compute a huge number',
    ours: /quantities must match/,
    request: /1e-?100/,
  },
  {
    why: 'upstream lets an integer overflow in an apply or a strategic merge patch',
    request: /^(strategic|apply) /,
    ours: /cannot unmarshal number -?\d{10,} into /,
  },
  {
    why: 'a dry run checks node ports as the write would; upstream checks them only when it writes',
    request: /dryRun/,
    ours: /provided port is (not in the valid range|already allocated)/,
  },

  // Later versions of Kubernetes.
  {
    why: 'an autoscaler has a generation, as in 1.37',
    request: /horizontalpodautoscalers/,
    place: /metadata\/generation$/,
  },
  {
    why: 'Kubernetes 1.34 has this field switched off',
    request: /nodeAllocatableUpdatePeriodSeconds/,
    place: /nodeAllocatableUpdatePeriodSeconds|generation/,
  },
  {
    why: "a driver's limit of volumes is mutable, as in 1.37",
    request: /csinodes/,
    theirs: /spec\.drivers: Invalid value: .*field is immutable/,
    ours: ACCEPTED,
  },

  {
    why: 'Kubernetes 1.34 has these fields switched off',
    place: /\/(terminatingReplicas|hostnameOverride|errorCode|devices\/\d+\/taints)$/,
    theirs: NONE,
  },
  {
    why: 'since 1.36 the status and the spec of a ServiceCIDR are written apart',
    request: /servicecidrs/,
    place: /status\/conditions|managedFields/,
  },

  {
    why: "since 1.35 a resize may change the pod's own resources; 1.34 ignores them",
    request: /\/resize/,
    ours: /Pod QOS Class may not change/,
  },

  {
    why: "Kubernetes 1.34 drops a container's own restartPolicy from a template, unchecked",
    theirs: ACCEPTED,
    ours: /containers\[\d+\]\.restartPolicy\w*(\[\d+\][\w.]*)?: /,
  },

  // What is recorded or repeated.
  {
    why: 'the zero time means unset, so Skein stamps the transition of a phase; upstream answers with null',
    request: /0001-01-01/,
    place: /lastPhaseTransitionTime$/,
    theirs: /^null$/,
  },
  {
    why: 'Skein omits the key of a map from the path of an unknown field',
    request: /customresourcedefinitions/,
    place: /^\/warning$/,
    ours: /unknown field .*properties\./,
  },
  {
    why: 'the Scale of a custom resource is checked as any other Scale, so the field has no leading dot',
    request: /gadget\/scale/,
    ours: /spec\.replicas: Invalid value: -/,
  },
  {
    why: "Skein records owners for all that is applied to a request's spec and conditions, and upstream for none of it",
    request: /certificatesigningrequests/,
    place: /managedFields/,
    ours: /f:spec|f:conditions/,
  },
  {
    why: 'upstream records an owner for the metadata in an apply to the status of a custom resource, though it does not store it',
    request: /gadget\/status/,
    place: /managedFields/,
    theirs: /f:metadata/,
  },
  {
    why: 'upstream repeats the metadata of a TokenRequest in its answer',
    request: /^POST \S+\/token/,
    place: /^\/body\/metadata\//,
    ours: NONE,
  },

  // Faults of upstream.
  {
    why: "upstream keeps this count of autoscaling/v1 after its only manager's apply has omitted it",
    request: /^apply \/apis\/autoscaling\/v1\/\S+\/status/,
    place: /status\/currentReplicas$/,
    ours: /^0$/,
  },
  {
    why: 'upstream cannot apply to the Scale of some custom resources',
    theirs: /request to convert CR to an invalid group/,
  },
  {
    why: "upstream counts an empty list in place of none as a change of a NetworkPolicy's spec",
    request: /networkpolicies.*\[\]/s,
    place: /metadata\/generation$/,
  },
  {
    why: "upstream takes a directive in a new list's item for an unknown field",
    theirs: /unknown field .*\$retainKeys/,
  },
  {
    why: 'upstream cannot apply to an object that holds a list item without its key',
    theirs: /failed to create manager for existing fields/,
  },
  {
    why: 'the test of a JSON patch compares values; upstream compares their spellings',
    request: /^json .*"(test|\\u0074est)"/s,
    theirs: /the server rejected our request/,
  },
  {
    why: 'upstream takes the QoS class of a new pod from the status in the request',
    request: /^POST .*qosClass/s,
    place: /qosClass$/,
  },
];

/** The reason for a difference; undefined if it has none. */
export function reasonFor({ step, place, theirs, ours }: Finding): string | undefined {
  const request = `${step.method} ${step.path} ${step.body ?? ''}`;
  const textOf = (value: unknown): string =>
    place === '' ? String(value) : `${JSON.stringify(value)}`;
  return KNOWN.find(
    (known) =>
      (known.request?.test(request) ?? true) &&
      (known.place?.test(place) ?? true) &&
      (known.theirs?.test(textOf(theirs)) ?? true) &&
      (known.ours?.test(textOf(ours)) ?? true) &&
      (known.holds?.(theirs, ours) ?? true),
  )?.why;
}

function isBlank(value: unknown): boolean {
  return typeof value === 'object' && value !== null ? Object.values(value).every(isBlank) : !value;
}
