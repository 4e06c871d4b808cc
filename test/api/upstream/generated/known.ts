/** The differences on generated input that stay, with their reasons. */

import { isDeepStrictEqual } from 'node:util';
import { isRecord } from '../../../../src/lib/is-record.ts';
import { milliOf, parseQuantity, quantityOf } from '../../../../src/resources/common/quantity.ts';
import type { Step } from '../scenarios.ts';
import type { Finding } from './compare.ts';
import {
  differsOnlyIn,
  isBlank,
  isNamedOtherwise,
  onlyFields,
  ownsAlike,
  setFieldsOf,
  withoutAmounts,
} from './likeness.ts';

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
  /** As `request`, for this step or an earlier one that was no dry run: its effect lasts. */
  readonly since?: RegExp;
  readonly place?: RegExp;
  readonly theirs?: RegExp;
  readonly ours?: RegExp;
  readonly holds?: (theirs: unknown, ours: unknown) => boolean;
};

const NONE = /^undefined$/;
const ACCEPTED = /^20[01] /;
/** The structures that are no pointers in Go, and whose absence changes no meaning. */
const PLAIN_STRUCTURE =
  /\/(lastState|state|daemonEndpoints|kubeletEndpoint|nodeInfo|[sS]ource|deprecatedSource|(template|jobTemplate|spec|volumeClaimTemplates\/\d+)\/metadata|endpoints\/\d+\/conditions|allocation\/devices)$/;
/** The warnings that Skein adds, each as a whole line. */
const OWN_WARNINGS: readonly RegExp[] = [
  /^"\S+: (dropped|ignored), since Skein (does not support (binding conditions|consumable capacity|partitionable devices|extended resources from DRA)|has no coordinated leader election)"$/,
  /^"spec\.configSource: dropped; use the node's configuration file"$/,
  /^"spec\.seLinuxMount: has no effect: volumes are never mounted with an SELinux context"$/,
  /^"\S*\.hostUsers: nodes have no user namespaces for pods, [^"]*"$/,
  /^"\S+: nodes cannot mount this kind of volume; use a CSI driver"$/,
  /^"spec\.mountOptions: nodes cannot apply \w+ to a directory; [^"]*"$/,
  /^"there is no IngressClass( \\"\w+\\": choose one of|: install an ingress controller)[^"]*"$/,
  /^"\S+: \\"(|2021-02-29T\S+|2020-04-31T\S+|\S+T24:00\S+)\\" is not a valid time; read as [^"]*"$/,
  /^"spec\.externalIPs is deprecated and may no longer be implemented in some clusters"$/,
  /^"spec\.nodeAllocatableUpdatePeriodSeconds: less than 10 counts as 10"$/,
  // Release 0.4.0 accepted any taints of devices.
  /^"spec\.devices\[\d+\]\.taints\[\d+\]\.\w+: (Required|Invalid|Unsupported) value.*"$/,
];
const ZERO_TIME = /0001-01-01T00:00:00/;

const KNOWN: readonly Known[] = [
  // What is written for the same value.
  {
    why: 'Go writes null where Skein leaves the field out',
    theirs: /^null$/,
    ours: NONE,
  },
  {
    why: 'Go writes a structure of zeros where Skein leaves the field out',
    place: PLAIN_STRUCTURE,
    ours: NONE,
    holds: (theirs) => isRecord(theirs) && isBlank(theirs),
  },
  {
    why: 'a Node that was created without a status has none until its node reports',
    request: /^\w+ \S*\/nodes\b/,
    place: /^\/body\/status$/,
    ours: NONE,
    holds: (theirs) => isBlank(theirs),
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
    why: 'upstream quotes the rounded amount',
    place: /^\/warning$/,
    ours: /fractional byte value \\+"\d+(n|u|e-[69])\\/,
    holds: (theirs, ours) => withoutAmounts(theirs) === withoutAmounts(ours),
  },
  {
    why: 'Go writes these optional fields even when they are empty',
    place: /\/(serviceName|reportingComponent|reportingInstance|runtimeHandlers\/\d+\/name)$/,
    theirs: /^""$/,
    ours: NONE,
  },
  {
    why: 'Go writes these optional numbers even when they are zero. The strategy OnDelete reads no rollingUpdate',
    request: /^\w+ \S*\/(stateful|daemon)sets\b/,
    place: /spec\/(ordinals\/start|updateStrategy\/rollingUpdate\/max(Surge|Unavailable))$/,
    since: /ordinals|OnDelete/,
    theirs: /^0$/,
    ours: NONE,
  },
  {
    why: 'a JSON patch cannot add to the status of a Node that has none yet',
    request: /^json \S*nodes\/.*"\/status\//s,
    theirs: ACCEPTED,
    ours: /the server rejected our request/,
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
    holds: (theirs, ours) => isDeepStrictEqual(setFieldsOf(theirs), setFieldsOf(ours)),
  },
  {
    why: 'Skein warns of fields that it does not obey, of times that it corrects, and as 1.37 does',
    place: /^\/warning$/,
    holds: (theirs, ours) =>
      differsOnlyIn(theirs, ours, (line, side) => side === 'ours' && isOwnWarning(line)),
  },
  {
    why: 'inside an unknown or repeated field, and in the result of a JSON patch, the servers name other keys. Both name the outer field',
    place: /^\/warning$/,
    holds: (theirs, ours) =>
      differsOnlyIn(theirs, ours, (line, side) =>
        side === 'ours' && isOwnWarning(line)
          ? true
          : isNamedOtherwise(line, side === 'ours' ? theirs : ours),
      ),
  },

  // What only Skein accepts.
  {
    why: "an integer may be written as 1.0 or 1e3: JavaScript's parser does not tell these from 1 and 1000",
    request: /\d\.0\b|\de-?\d/,
    theirs:
      /cannot unmarshal number -?(\d+\.0|\d+e-?\d+) into|replicas accessor error: \d+ is of the type float64/,
  },
  {
    why: 'a quantity may hold an escape of JSON, which Go does not resolve there',
    theirs: /quantities must match/,
    request: /"(\\u00(3\d|47|6[5d]))[^"]*"|"1\\n"/,
  },
  {
    why: 'earlier releases stored these times, and their objects stay writable: Skein corrects them, with a warning',
    theirs: /cannot parse \\"\\" as \\"2006\\"|(day|hour) out of range/,
    request: /""|2021-02-29|2020-04-31|T24:00/,
  },

  {
    why: 'YAML may have the escapes of JSON for a slash and for surrogates',
    request: /\\\/|\\ud83d/,
    theirs: /invalid Unicode character escape|found unknown escape character/,
  },
  {
    why: 'an apply may give bytes as a list of numbers, as other writes may',
    request: /^apply .*\[(120,121|null)?\]/s,
    theirs:
      /\.(caBundle|certificate|request|(data|binaryData)\.\S+): expected string, got &value\.valueUnstructured\{Value:\[\]/,
  },
  {
    why: 'the Scale of a custom resource takes a strategic merge patch, as any other Scale',
    request: /^strategic \S*gadget\/scale/,
    theirs: /^415/,
  },
  {
    why: 'a write to a subresource ignores the metadata of a deletion',
    request: /^\w+ \S+\/(status|resize|ephemeralcontainers|approval|finalize|scale)\b/,
    theirs: onlyFields(/metadata\.deletion\w+/),
    ours: ACCEPTED,
  },
  {
    why: 'the zero time means unset; upstream takes it for a value in some places',
    request: ZERO_TIME,
    theirs: onlyFields(/metadata\.deletionTimestamp|(first|last)Timestamp/),
    ours: ACCEPTED,
  },
  {
    why: 'an Event with the zero time has no eventTime, and is validated as such',
    request: /^\w+ \S*\/events\b.*(ventTime|astObservedTime)"?: ?"0001-01-01/s,
    place: /^$/,
  },
  {
    why: 'the metadata of a Scale is never stored, so Skein does not validate it',
    request: /^\w+ \S+\/scale\b/,
    theirs: onlyFields(/metadata\.(finalizers|ownerReferences)[^"]*/),
    ours: ACCEPTED,
  },
  {
    why: 'an apply to a custom resource ignores the types in a status that it does not write',
    request: /^apply \S*gadget\?/,
    theirs: /typed patch object [^:]*: \.status\.\w+: expected/,
    ours: ACCEPTED,
  },
  {
    why: 'v1beta1, which upstream serves no longer, has these values by default, and its objects are served in v1 as well',
    theirs:
      /sideEffects: Unsupported value: \\"(Some|Unknown)|spec\.preserveUnknownFields: Invalid/,
    holds: (theirs) =>
      onlyFields(/webhooks\[\d+\]\.sideEffects|spec\.preserveUnknownFields/).test(String(theirs)),
  },
  {
    why: "every node of Skein resizes pods; upstream infers from a container's status that its node cannot",
    request: /^\w+ \S+\/resize\b/,
    theirs: /node without support for resize/,
  },

  {
    why: 'a Scale may omit its name: the path has it',
    request: /^\w+ \S+\/scale\b/,
    theirs: /was undeterminable/,
  },
  {
    why: 'a custom resource may omit its apiVersion: the path has it',
    request: /^\w+ \S+\/gadgets\b/,
    theirs: /API version in the data \(\)/,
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
    ours: onlyFields(/metadata\.name/),
    holds: (_, ours) => String(ours).includes('metadata.name: Required value'),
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
    request: /^\w+ \S*\/services\S*dryRun/,
    ours: /[nN]odePort: Invalid value: -?\d+: provided port is (not in the valid range|already allocated)/,
  },
  {
    why: 'a date-time in a custom resource follows RFC 3339, which has no comma; upstream takes any character before the fraction',
    request: /^\w+ \S+\/gadgets\b/,
    ours: /must be of type date-time: \\"[^"]*:\d\d,\d/,
  },
  {
    why: "a finalizer needs a domain in a write to any status; upstream forgets to check a CronJob's",
    request: /^\w+ \S+\/cronjobs\/\S+\/status\b/,
    theirs: ACCEPTED,
    ours: onlyFields(/metadata\.finalizers\[\d+\]/),
  },
  {
    why: 'an apply in another version drops the fields that its manager no longer sets, also required ones; upstream keeps those',
    request:
      /^apply \S+\/(horizontalpodautoscalers\/[\w-]+\?.*spec"?: ?\{\}|events\/[\w-]+\?(?!.*eason))/s,
    theirs: ACCEPTED,
    ours: /spec\.scaleTargetRef\.kind: Required value|reason: Invalid value: \\"\\": field is immutable/,
  },

  // Later versions of Kubernetes.
  {
    why: 'an autoscaler has a generation, as in 1.37',
    request: /horizontalpodautoscalers/,
    place: /metadata\/generation$/,
  },
  {
    why: 'Kubernetes 1.34 has this field switched off',
    place: /\/nodeAllocatableUpdatePeriodSeconds$/,
    theirs: NONE,
  },
  {
    why: 'a field that only one server keeps counts only in its generation',
    since:
      /^\w+ \S+\/(csidrivers.*odeAllocatableUpdatePeriodSeconds|resourceslices.*erDeviceNodeSelection)/s,
    place: /^\/body\/metadata\/generation$/,
  },
  {
    why: 'since 1.35 a pod gets the labels of its Binding',
    since: /^POST \S+\/binding\b.*abels/s,
    place: /^\/body\/metadata\/labels(\/(a|b|example\.com\/c))?$/,
    theirs: NONE,
  },
  {
    why: "a driver's limit of volumes is mutable, as in 1.37",
    request: /^\w+ \S+\/csinodes\b/,
    since: /llocatable/,
    theirs: /spec\.drivers: Invalid value: .*field is immutable/,
    ours: ACCEPTED,
  },

  {
    why: 'Kubernetes 1.34 has these fields switched off',
    place: /\/(terminatingReplicas|hostnameOverride|errorCode|devices\/\d+\/taints)$/,
    theirs: NONE,
  },
  {
    why: 'Kubernetes 1.34 drops hostnameOverride, so it sees no change of the pod',
    request: /hostnameOverride/,
    theirs: ACCEPTED,
    ours: /pod updates may not change fields/,
  },
  {
    why: 'since 1.36 the status and the spec of a ServiceCIDR are written apart',
    request: /^\w+ \S+\/servicecidrs\b/,
    since:
      /^(POST \S+\/servicecidrs|\w+ \S+\/servicecidrs\/[\w-]+)(\?\S*)? .*tatus|^(PUT|apply) \S+\/servicecidrs\/[\w-]+(\?\S*)? /s,
    place: /^\/body\/status\/conditions/,
  },
  {
    why: 'since 1.36 an apply to a ServiceCIDR owns either its spec or its status',
    request: /^apply \S+\/servicecidrs\b/,
    place: /managedFields/,
    holds: (theirs, ours) =>
      ownsAlike(theirs, ours, / status: /.test(`${theirs}`) ? 'spec' : 'status'),
  },
  {
    why: "an apply to a pod's resize or ephemeralcontainers does not own the status, which it cannot write",
    request: /^apply \S+\/(resize|ephemeralcontainers)\b/,
    place: /managedFields/,
    holds: (theirs, ours) => ownsAlike(theirs, ours, 'status'),
  },

  {
    why: "since 1.35 a resize may change the pod's own resources; 1.34 ignores them",
    request: /^\w+ \S+\/resize\b/,
    theirs: ACCEPTED,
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
    request: /^\w+ \S+\/customresourcedefinitions\b/,
    place: /^\/warning$/,
    holds: (theirs, ours) =>
      differsOnlyIn(
        String(theirs).replaceAll(/(\.properties)\.[a-z]\w*/g, '$1'),
        ours,
        () => false,
      ),
  },
  {
    why: 'the Scale of a custom resource is checked as any other Scale, so the field has no leading dot',
    request: /gadget\/scale/,
    ours: /spec\.replicas: Invalid value: -/,
  },
  {
    why: "Skein records owners for what is applied to a request's spec, and upstream does not",
    request: /^apply \S+\/certificatesigningrequests\/[\w-]+\?/,
    place: /managedFields/,
    holds: (theirs, ours) => ownsAlike(ours, theirs, 'spec'),
  },
  {
    why: "Skein records owners for the conditions that are applied to a request's status, and upstream does not",
    request: /^apply \S+\/certificatesigningrequests\/[\w-]+\/status\?/,
    place: /managedFields/,
    holds: (theirs, ours) => ownsAlike(ours, theirs, 'status', 'conditions'),
  },
  {
    why: 'upstream records an owner for the metadata in an apply to the status of a custom resource, though it does not store it',
    request: /^apply \S+\/gadget\/status\b/,
    place: /managedFields/,
    holds: (theirs, ours) => ownsAlike(theirs, ours, 'metadata'),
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
    request: /^apply \S+\/gadget\/scale\b/,
    theirs: /request to convert CR to an invalid group/,
  },
  {
    why: 'upstream counts an empty list in place of none as a change of a NetworkPolicy or a webhook',
    since: /^\w+ \S+\/(networkpolicies.*\[\]|\w+webhookconfigurations.*(\[\]|aBundle.{1,12}""))/s,
    place: /^\/body\/metadata\/generation$/,
    holds: (theirs, ours) => Number(theirs) > Number(ours),
  },
  {
    why: 'upstream counts the zero time in a template in place of none as a change',
    since: /emplate.*0001-01-01T00:00:00/s,
    place: /^\/body\/metadata\/generation$/,
    holds: (theirs, ours) => Number(theirs) > Number(ours),
  },
  {
    why: "upstream takes a directive in a new list's item for an unknown field",
    request: /^strategic /,
    theirs: /unknown field .*\$retainKeys/,
  },
  {
    why: 'upstream cannot apply to an object that holds a list item without its key',
    request: /^apply /,
    theirs: /failed to create manager for existing fields.*omits all key fields/,
  },
  {
    why: 'the test of a JSON patch compares values; upstream compares their spellings',
    request: /^json (?=.*"(test|\\u0074est)")(?=.*"(value|\\u0076alue)":[^\]]*\\u00)/s,
    theirs: /the server rejected our request/,
  },
  {
    why: 'upstream takes the QoS class of a new pod from the status in the request',
    request: /^POST .*qosClass/s,
    place: /qosClass$/,
  },
  {
    why: 'upstream names the name where the namespace is missing, and the other way round',
    theirs: onlyFields(/webhooks\[\d+\]\.clientConfig\.service\.name(space)?/),
    ours: onlyFields(/webhooks\[\d+\]\.clientConfig\.service\.name(space)?/),
  },
  {
    why: 'upstream loses the suffix of 1000E',
    since: /1000E/,
    theirs: /^"1"$/,
    ours: /^"9223372036854775807"$/,
  },
  {
    why: "upstream lets a volume's capacity overflow",
    theirs: /Invalid value: -9223372036854775808: must be a valid resource quantity/,
    ours: ACCEPTED,
  },
  {
    why: 'upstream prunes an applied empty structure with the fields that its manager had in it',
    request: /^apply \S+\/runtimeclasses\b.*(cheduling|verhead)"?: ?\{\}/s,
    place: /^\/body\/(scheduling|overhead)$/,
    theirs: NONE,
    ours: /^\{\}$/,
  },
  {
    why: 'upstream records an owner under the key null, though it stores the item with an empty key',
    request: /^apply /,
    place: /managedFields/,
    holds: (theirs, ours) => String(theirs).replaceAll('\\":null}', '\\":\\"\\"}') === ours,
  },
  {
    why: 'upstream panics on a successPolicy without completions',
    theirs: /kube-apiserver has closed the connection/,
    ours: /spec\.completions: Required value/,
  },
];

/** The reason for a difference in the answers to `steps`; undefined if it has none. */
export function reasonFor(finding: Finding, steps: readonly Step[]): string | undefined {
  const { index, step, place, theirs, ours } = finding;
  const stored = steps.slice(0, index).filter(({ path }) => !path.includes('dryRun'));
  const requests = [...stored, step].map(requestOf);
  const textOf = (value: unknown): string =>
    place === '' ? String(value) : `${JSON.stringify(value)}`;
  return KNOWN.find(
    (known) =>
      (known.request?.test(requestOf(step)) ?? true) &&
      requests.some((request) => known.since?.test(request) ?? true) &&
      (known.place?.test(place) ?? true) &&
      (known.theirs?.test(textOf(theirs)) ?? true) &&
      (known.ours?.test(textOf(ours)) ?? true) &&
      (known.holds?.(theirs, ours) ?? true),
  )?.why;
}

const requestOf = ({ method, path, body }: Step): string => `${method} ${path} ${body ?? ''}`;

const isOwnWarning = (line: string): boolean => OWN_WARNINGS.some((own) => own.test(line));
