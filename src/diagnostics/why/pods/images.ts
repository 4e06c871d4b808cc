/** Explains a container whose image is not on its node. */

import { taggedName } from '../../../../agents/node/pods/images/names.ts';
import { isRegistryUnreachable } from '../../../../agents/node/pods/images/unreachable.ts';
import type { Remedy } from '../../../contracts/diagnostics.ts';
import { nearMiss } from '../../../lib/near-miss.ts';
import { parseImageName } from '../../../resources/core/pod/image-name.ts';
import { kubectlIn } from '../common/commands.ts';
import type { Finding } from '../common/diagnosis.ts';
import { lookUp } from '../common/lookups.ts';
import { type ContainerCase, excerpt, lastEvent } from './pod-case.ts';
import { changeContainer, changeSpec } from './remedies.ts';

/** Registries and runtimes report the cause of a failed pull only as text. */
const NO_ANSWER =
  /did not answer|made no progress|\bE(NOTFOUND|CONN|AI_AGAIN|TIMEDOUT|[A-Z]+UNREACH)/;
/** The outbound client's words for a silent hop, and for any failure of the proxy itself. */
const NO_WAY = /cannot be reached: /;
const OF_PROXY = /(?<!through )the proxy \S+:\d|(?:Docker|containerd)'s proxy/;
/** The start of the outbound client's message about a call through a proxy. */
const THROUGH_PROXY = /\S+ \(through the proxy |the proxy \S+ on the way to /;
const PROXIED_CHARACTERS_MAX = 400;
const DENIED = /denied|unauthorized|forbidden|no basic auth|authoriz|\b40[13]\b/i;
const NOT_FOUND = /manifest unknown|name unknown|not found|\b404\b/i;
const OTHER_FAILURES: readonly (readonly [RegExp, reason: string, text: string, remedy: string])[] =
  [
    [
      /no match(ing manifest| for platform)/,
      'ImagePlatformMismatch',
      "is not built for the node's platform",
      'Build the image for that platform, or select other nodes',
    ],
    [
      /x509|certificate|HTTP response to HTTPS/,
      'RegistryNotTrusted',
      'is in a registry whose TLS the node does not trust',
      "Name the registry's CA in the node's registries.yaml, or add the CA of a proxy that inspects TLS to the machine's CAs and restart the container runtime",
    ],
    [
      /toomanyrequests|\b429\b/i,
      'RegistryRateLimit',
      "is held back by the registry's rate limit",
      'Log in with an image pull secret, or use a mirror',
    ],
    [
      /no space left/,
      'ImageDiskFull',
      "does not fit on the node's disk",
      'Free disk space on the node',
    ],
  ];

/** Undefined unless the container waits for an image that cannot be had. */
export function explainImage(of: ContainerCase): Finding | undefined {
  const { reason, message } = of.status.state?.waiting ?? {};
  const { image = '' } = of.spec;
  const failure = (reason: string, text: string, ...remedies: Remedy[]): Finding => {
    const cause = `${of.title} cannot start: image ${image} of ${of.noun} ${text}`;
    return { severity: 'error', reason, cause, remedies };
  };
  const answer = pullFailureOf(of);
  if (reason !== 'InvalidImageName' && reason !== 'ErrImageNeverPull' && answer === undefined) {
    return undefined;
  }
  // A failure of the proxy says nothing about the image's name.
  const meant = OF_PROXY.test(answer ?? '') ? undefined : similarImage(of);
  const hint = meant ? ` (did you mean ${meant}?)` : '';
  const rename = changeContainer(
    of,
    meant ? `Use ${meant}` : 'Put the right name in place of IMAGE',
    { image: meant ?? 'IMAGE' },
  );
  if (reason === 'InvalidImageName') {
    return failure(reason, `is not a valid name: ${message?.split('": ').at(-1)}`, rename);
  }
  if (answer === undefined) {
    const pull = changeContainer(of, 'Let the node pull it', { imagePullPolicy: 'IfNotPresent' });
    const text = `is not on node ${of.pod.spec.nodeName}, and imagePullPolicy is Never${hint}`;
    return failure('ImageNeverPulled', text, meant ? rename : pull);
  }
  const registry = parseImageName(image)?.registry ?? 'docker.io';
  const hasNoWay =
    isRegistryUnreachable(answer) ||
    [NO_ANSWER, NO_WAY, OF_PROXY].some((words) => words.test(answer));
  // Behind a proxy that inspects TLS, an unknown CA is the cause, and not the way to the registry.
  if (hasNoWay && !answer.includes('x509: ')) {
    const text = `is not on the node${hint}, and the registry ${registry} cannot be reached: ${quote(answer)}`;
    const network = {
      text: `Check DNS, proxy and firewall of node ${of.pod.spec.nodeName}, or load the image on any node`,
    };
    return failure('RegistryUnreachable', text, ...(meant ? [rename, network] : [network, rename]));
  }
  const [, other, text, remedy = ''] =
    OTHER_FAILURES.find(([pattern]) => pattern.test(answer)) ?? [];
  if (other) return failure(other, `${text}: ${quote(answer)}`, { text: remedy });
  if (DENIED.test(answer)) {
    const denial = describeDenial(of, registry);
    return failure(
      denial.reason,
      denial.text + hint,
      ...(meant ? [rename, denial.remedy] : [denial.remedy, rename]),
    );
  }
  if (NOT_FOUND.test(answer))
    return failure('ImageNotFound', `does not exist in ${registry}${hint}`, rename);
  return failure('ImagePullFailed', `cannot be pulled: ${excerpt(answer)}`, rename);
}

/**
 * A runtime names the cause at the end of its message. But a call through a proxy begins with the hop
 * that has failed, and is followed by the runtime's attempt without the proxy, which explains nothing.
 */
function quote(answer: string): string {
  const start = answer.search(THROUGH_PROXY);
  if (start < 0) return excerpt(answer);
  const [proxied = ''] = answer.slice(start).split(/; (?:Docker|containerd)'s own attempt: /);
  return proxied.slice(0, PROXIED_CHARACTERS_MAX).replace(/[\s\p{Cc}]+/gu, ' ');
}

/** The message of the last pull, if it failed. */
function pullFailureOf(of: ContainerCase): string | undefined {
  const { reason, message = '' } = of.status.state?.waiting ?? {};
  if (reason === 'ErrImagePull') return message;
  if (reason === 'ImagePullBackOff') return message.replace(/^.*?: ErrImagePull: /, '');
  if (reason !== 'ContainerCreating' && reason !== 'PodInitializing') return undefined;
  // While the next pull is in progress, only the Event shows why the previous one failed.
  const prefix = `Failed to pull image "${of.spec.image}": `;
  if (lastEvent(of, 'Pulled', `"${of.spec.image}"`)) return undefined;
  return lastEvent(of, 'Failed', prefix)?.message?.split(prefix)[1];
}

/**
 * Describes a denied pull. Most registries give the same answer for a private image as for one that
 * does not exist.
 */
function describeDenial(of: ContainerCase, registry: string) {
  const { namespace } = of.pod.metadata;
  const names = (of.pod.spec.imagePullSecrets ?? []).map(({ name = '' }) => name);
  const missing = names.find(
    (name) => lookUp(of.world, 'Secret', { namespace, name }) === 'missing',
  );
  const login = [
    `--docker-server=${registry}`,
    '--docker-username=USER',
    '--docker-password=PASSWORD',
  ];
  const create = (name: string) =>
    kubectlIn(namespace, 'create', 'secret', 'docker-registry', name, ...login);
  if (missing !== undefined) {
    const remedy = { text: 'Create it, with your USER and PASSWORD', command: create(missing) };
    const text = `needs credentials, and the image pull secret ${missing} does not exist`;
    return { reason: 'PullSecretNotFound', text, remedy };
  }
  const reason = 'ImagePullDenied';
  if (names.length > 0) {
    const text = `does not exist, or ${registry} refuses the image pull secret ${names.join(', ')}`;
    return {
      reason,
      text,
      remedy: { text: `Check that the secret holds a valid login for ${registry}` },
    };
  }
  const use = changeSpec(of, 'If it is private, log in with your USER and PASSWORD', {
    imagePullSecrets: [{ name: 'registry' }],
  });
  const remedy = {
    text: use.text,
    command: [create('registry'), use.command ?? []].flat().join(' && '),
  };
  return {
    reason,
    text: 'does not exist, or is private and the pod has no image pull secret',
    remedy,
  };
}

/** An image of the pod's node whose name is nearly the same. */
function similarImage({ world, pod, spec }: ContainerCase): string | undefined {
  const node = lookUp(world, 'Node', { name: pod.spec.nodeName ?? '' });
  if (typeof node === 'string') return undefined;
  const short = (name: string) => name.replace(/^docker\.io\/(library\/)?/, '');
  const names = (node.status?.images ?? []).flatMap((image) => image.names ?? []).map(short);
  const wanted = short(taggedName(spec.image ?? ''));
  return names.includes(wanted) ? undefined : nearMiss(wanted, names);
}
