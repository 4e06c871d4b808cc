/** The checks of the restricted level: pod hardening. */

import type { Container, Volume } from '../../../resources/generated/kinds.ts';
import { procMount, seccomp } from './baseline.ts';
import {
  badContainers,
  type Check,
  containersText,
  distinct,
  exceptInUserNamespace,
  type Finding,
  type PodLike,
  plural,
  quoted,
  settersText,
  valuesOf,
} from './check.ts';

const VOLUME_TYPES: ReadonlySet<string> = new Set([
  'configMap',
  'csi',
  'downwardAPI',
  'emptyDir',
  'ephemeral',
  'image',
  'persistentVolumeClaim',
  'projected',
  'secret',
]);
const BINDABLE = 'NET_BIND_SERVICE';

/** In the order in which violations are listed. */
export const RESTRICTED_CHECKS: readonly Check[] = [
  {
    id: 'allowPrivilegeEscalation',
    level: 'restricted',
    versions: [
      [8, escalation],
      [25, exceptOnWindows(escalation)],
    ],
  },
  {
    id: 'capabilities_restricted',
    level: 'restricted',
    overrides: ['capabilities_baseline'],
    versions: [
      [22, capabilities],
      [25, exceptOnWindows(capabilities)],
    ],
  },
  {
    id: 'procMount_restricted',
    level: 'restricted',
    overrides: ['procMount'],
    versions: [[35, procMount]],
  },
  {
    id: 'restrictedVolumes',
    level: 'restricted',
    overrides: ['hostPathVolumes'],
    versions: [[0, volumes]],
  },
  {
    id: 'runAsNonRoot',
    level: 'restricted',
    versions: [
      [0, runAsNonRoot],
      [35, exceptInUserNamespace(runAsNonRoot)],
    ],
  },
  {
    id: 'runAsUser',
    level: 'restricted',
    versions: [
      [23, runAsUser],
      [35, exceptInUserNamespace(runAsUser)],
    ],
  },
  {
    id: 'seccompProfile_restricted',
    level: 'restricted',
    overrides: ['seccompProfile_baseline'],
    versions: [
      [19, seccompRequired],
      [25, exceptOnWindows(seccompRequired)],
    ],
  },
];

/** Checks that do not apply to Windows pods. */
function exceptOnWindows(check: (pod: PodLike) => Finding | undefined) {
  return (pod: PodLike) => (pod.spec.os?.name === 'windows' ? undefined : check(pod));
}

function escalation(pod: PodLike): Finding | undefined {
  const names = badContainers(
    pod,
    ({ securityContext }) => securityContext?.allowPrivilegeEscalation !== false,
  );
  if (names.length === 0) return undefined;
  const detail = `${containersText(names)} must set securityContext.allowPrivilegeEscalation=false`;
  return { reason: 'allowPrivilegeEscalation != false', detail };
}

function capabilities(pod: PodLike): Finding | undefined {
  const drops = ({ securityContext }: Container) =>
    securityContext?.capabilities?.drop?.includes('ALL') === true;
  const adds = ({ securityContext }: Container) =>
    securityContext?.capabilities?.add?.some((one) => one !== BINDABLE) === true;
  const keeping = badContainers(pod, (container) => !drops(container));
  const adding = badContainers(pod, adds);
  const details: string[] = [];
  if (keeping.length > 0) {
    const who = containersText(keeping);
    details.push(`${who} must set securityContext.capabilities.drop=["ALL"]`);
  }
  if (adding.length > 0) {
    const added = valuesOf(pod, (context) => context.capabilities?.add ?? []);
    const bad = quoted(added.filter((one) => one !== BINDABLE));
    const who = containersText(adding);
    details.push(`${who} must not include ${bad} in securityContext.capabilities.add`);
  }
  if (details.length === 0) return undefined;
  return { reason: 'unrestricted capabilities', detail: details.join('; ') };
}

function volumes({ spec }: PodLike): Finding | undefined {
  const bad = (spec.volumes ?? []).filter((volume) => !VOLUME_TYPES.has(typeOf(volume)));
  if (bad.length === 0) return undefined;
  const types = distinct(bad.map(typeOf));
  const who = `${plural(bad, 'volume', 'volumes')} ${quoted(bad.map(({ name }) => name))}`;
  const what = plural(types, 'restricted volume type', 'restricted volume types');
  const detail = `${who} ${plural(bad, 'uses', 'use')} ${what} ${quoted(types)}`;
  return { reason: 'restricted volume types', detail };
}

function typeOf({ name: _name, ...source }: Volume): string {
  const [type] = Object.entries(source).find(([, value]) => value !== undefined) ?? ['unknown'];
  return type;
}

function runAsNonRoot(pod: PodLike): Finding | undefined {
  const reason = 'runAsNonRoot != true';
  const setters = settersText(pod, (context) => context.runAsNonRoot === false);
  if (setters !== undefined) {
    return { reason, detail: `${setters} must not set securityContext.runAsNonRoot=false` };
  }
  const names = containersWithoutSetting(pod, (context) => context?.runAsNonRoot === undefined);
  if (names.length === 0) return undefined;
  const who = `pod or ${containersText(names)}`;
  return { reason, detail: `${who} must set securityContext.runAsNonRoot=true` };
}

function runAsUser(pod: PodLike): Finding | undefined {
  const setters = settersText(pod, (context) => context.runAsUser === 0);
  if (setters === undefined) return undefined;
  return { reason: 'runAsUser=0', detail: `${setters} must not set runAsUser=0` };
}

function seccompRequired(pod: PodLike): Finding | undefined {
  const bad = seccomp(pod);
  if (bad !== undefined) return bad;
  const names = containersWithoutSetting(pod, (context) => context?.seccompProfile === undefined);
  if (names.length === 0) return undefined;
  const types = '"RuntimeDefault" or "Localhost"';
  const detail = `pod or ${containersText(names)} must set securityContext.seccompProfile.type to ${types}`;
  return { reason: 'seccompProfile', detail };
}

type Context = Pick<NonNullable<Container['securityContext']>, 'runAsNonRoot' | 'seccompProfile'>;

/** Containers without a required setting that the pod does not set either. */
function containersWithoutSetting(
  pod: PodLike,
  isSilent: (context: Context | undefined) => boolean,
): string[] {
  if (!isSilent(pod.spec.securityContext)) return [];
  return badContainers(pod, ({ securityContext }) => isSilent(securityContext));
}
