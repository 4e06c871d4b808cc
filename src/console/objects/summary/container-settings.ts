/**
 * Describes a container's environment, mounts and probes. Pure. It reads only the pod's spec, so a
 * Secret appears by its name and key, and never with a value.
 */

import type {
  Container,
  EnvVarSource,
  Probe,
  Volume,
  VolumeProjection,
} from '../../../resources/generated/kinds.ts';

/** Plain text, text of the spec that is shown verbatim, or a core object in the pod's namespace. */
export type Phrase =
  | string
  | { readonly code: string }
  | { readonly kind: string; readonly name: string };
export type Setting = { readonly name: string; readonly value: readonly Phrase[] };

type Reference = { readonly name?: string | undefined; readonly optional?: boolean | undefined };

/** In the order in which they are set: a later variable replaces an earlier one of its name. */
export function environmentOf({ envFrom = [], env = [] }: Container): Setting[] {
  return [
    ...envFrom.map(({ prefix = '', secretRef, configMapRef = {} }) => ({
      name: `${prefix}*`,
      value: [
        'all keys of ',
        ...(secretRef ? linkTo('Secret', secretRef) : linkTo('ConfigMap', configMapRef)),
      ],
    })),
    ...env.map(({ name, value, valueFrom }) => ({
      name,
      value: valueFrom ? variableSource(valueFrom) : [value ? { code: value } : '(empty)'],
    })),
  ];
}

/** Describes the mounts, each named by its path in the container. `volumes` are the pod's. */
export function mountsOf(
  { volumeMounts = [], volumeDevices = [] }: Container,
  volumes: readonly Volume[] = [],
): Setting[] {
  const sourceOf = (name: string) =>
    volumeSource(volumes.find((one) => one.name === name) ?? { name });
  return [
    ...volumeMounts.map(({ name, mountPath, readOnly, subPath, subPathExpr }) => {
      const value = sourceOf(name);
      const path = subPath || subPathExpr;
      if (path) value.push(', subpath ', { code: path });
      if (readOnly) value.push(', read-only');
      return { name: mountPath, value };
    }),
    ...volumeDevices.map(({ name, devicePath }) => ({
      name: devicePath,
      value: [...sourceOf(name), ', as a block device'],
    })),
  ];
}

export function probesOf({ startupProbe, readinessProbe, livenessProbe }: Container): Setting[] {
  const probes = { startup: startupProbe, readiness: readinessProbe, liveness: livenessProbe };
  return Object.entries(probes).flatMap(([name, probe]) =>
    probe ? [{ name, value: [...probeAction(probe), ', ', probeTiming(probe)] }] : [],
  );
}

function linkTo(kind: string, { name = '', optional }: Reference): Phrase[] {
  return optional ? [{ kind, name }, ' (optional)'] : [{ kind, name }];
}

function variableSource(source: EnvVarSource): Phrase[] {
  const { secretKeyRef, configMapKeyRef, fileKeyRef, resourceFieldRef, fieldRef } = source;
  const keyOf = ({ key }: { readonly key: string }) => ['key ', { code: key }, ' of '];
  if (secretKeyRef) return [...keyOf(secretKeyRef), ...linkTo('Secret', secretKeyRef)];
  if (configMapKeyRef) return [...keyOf(configMapKeyRef), ...linkTo('ConfigMap', configMapKeyRef)];
  if (fileKeyRef) {
    return [...keyOf(fileKeyRef), { code: fileKeyRef.path }, ` in volume ${fileKeyRef.volumeName}`];
  }
  if (resourceFieldRef) {
    const { resource, containerName } = resourceFieldRef;
    return [
      { code: resource },
      containerName ? ` of container ${containerName}` : ' of this container',
    ];
  }
  return [{ code: fieldRef?.fieldPath ?? '' }, ' of the pod'];
}

function volumeSource({ name, ...source }: Volume): Phrase[] {
  const { secret, configMap, persistentVolumeClaim: claim, hostPath, projected } = source;
  if (secret) return linkTo('Secret', { ...secret, name: secret.secretName });
  if (configMap) return linkTo('ConfigMap', configMap);
  if (claim) return linkTo('PersistentVolumeClaim', { name: claim.claimName });
  if (hostPath) return [{ code: hostPath.path }, ' of the node'];
  if (projected?.sources?.length) {
    return projected.sources.flatMap((one) => [', ', ...projectionSource(one)]).slice(1);
  }
  return [[...Object.keys(source), 'volume', name].join(' ')];
}

function projectionSource(source: VolumeProjection): Phrase[] {
  if (source.secret) return linkTo('Secret', source.secret);
  return source.configMap ? linkTo('ConfigMap', source.configMap) : Object.keys(source);
}

/** HTTP headers are left out, since they may hold a credential. */
function probeAction({ httpGet, tcpSocket, grpc, exec }: Probe): Phrase[] {
  const host = (httpGet ?? tcpSocket)?.host;
  const port = `port ${(httpGet ?? tcpSocket ?? grpc)?.port}${host ? ` of ${host}` : ''}`;
  if (httpGet) return [`${httpGet.scheme} GET `, { code: httpGet.path ?? '/' }, ` on ${port}`];
  if (tcpSocket) return [`TCP on ${port}`];
  if (grpc) return [grpc.service ? `gRPC service ${grpc.service} on ${port}` : `gRPC on ${port}`];
  const words = (exec?.command ?? []).map((word) =>
    /^[^\s"]+$/.test(word) ? word : JSON.stringify(word),
  );
  return ['runs ', { code: words.join(' ') }];
}

/**
 * Describes the timing. The API has filled in defaults for all fields but `initialDelaySeconds`.
 */
function probeTiming(probe: Probe): string {
  const { initialDelaySeconds, periodSeconds, timeoutSeconds, failureThreshold, successThreshold } =
    probe;
  const parts = [
    initialDelaySeconds && `first after ${initialDelaySeconds} s`,
    `every ${periodSeconds} s`,
    `timeout ${timeoutSeconds} s`,
    `failure threshold ${failureThreshold}`,
    successThreshold !== 1 && `success threshold ${successThreshold}`,
  ];
  return parts.filter(Boolean).join(', ');
}
