/** Describes a failing probe, and finds faults of the probe itself: its scheme and its port. */

import { SPEAKS_HTTP, SPEAKS_TLS } from '../../../../agents/node/pods/containers/http-get.ts';
import type { Remedy } from '../../../contracts/diagnostics.ts';
import type { Probe } from '../../../resources/generated/kinds.ts';
import { type ContainerCase, excerpt, lastEvent } from './pod-case.ts';
import { changeContainer } from './remedies.ts';

export type FailingProbe = {
  /** `its liveness probe (GET /healthz on port 80) fails: <the last output>`. */
  readonly text: string;
  /** Changes of the probe, if it may be at fault. */
  readonly remedies: readonly Remedy[];
};

const PROBE_FIELDS = {
  Liveness: 'livenessProbe',
  Readiness: 'readinessProbe',
  Startup: 'startupProbe',
} as const;

/** OpenSSL's errors for an answer in plain HTTP. Nodes of release 0.3.0 pass them on unchanged. */
const NO_TLS_RECORD = /wrong version number|packet length too long/;
/** A server that expects TLS may also just refuse the request or close the connection. */
const PERHAPS_TLS = /statuscode: 400|connection reset by peer/;

/** Reads the probe's last Event. */
export function explainProbe(of: ContainerCase, kind: keyof typeof PROBE_FIELDS): FailingProbe {
  const field = PROBE_FIELDS[kind];
  const probe = of.spec[field] ?? {};
  const { message = '' } = lastEvent(of, 'Unhealthy', `${kind} probe `) ?? {};
  const subject = `its ${kind.toLowerCase()} probe (${actionOf(probe)})`;
  const change = (text: string, fields: object) => [changeContainer(of, text, { [field]: fields })];
  const withScheme = (text: string, scheme: string) => change(text, { httpGet: { scheme } });
  const scheme = probe.httpGet && (probe.httpGet.scheme ?? 'HTTP');
  if (scheme === 'HTTPS' && (message.includes(SPEAKS_HTTP) || NO_TLS_RECORD.test(message))) {
    const text = `${subject} has the scheme HTTPS, and the port speaks plain HTTP`;
    return { text, remedies: withScheme('Probe with HTTP', 'HTTP') };
  }
  if (scheme === 'HTTP' && message.includes(SPEAKS_TLS)) {
    const text = `${subject} has the scheme HTTP, and the port speaks HTTPS`;
    return { text, remedies: withScheme('Probe with HTTPS', 'HTTPS') };
  }
  const output = excerpt(message.replace(/^.*? probe \w+:/, ''));
  const text = `${subject} fails${output && `: ${output}`}`;
  if (scheme === 'HTTP' && PERHAPS_TLS.test(message))
    return { text, remedies: withScheme('If the port expects TLS, probe with HTTPS', 'HTTPS') };
  const handler = probe.httpGet ? 'httpGet' : probe.grpc ? 'grpc' : 'tcpSocket';
  // A port that has answered is the right one, whether or not it is declared.
  const port = /statuscode: /.test(message) ? undefined : declaredInstead(of, probe[handler]?.port);
  if (port === undefined) return { text, remedies: [] };
  return {
    text: `${text} (the container declares port ${port})`,
    remedies: change(`Probe port ${port}`, { [handler]: { port } }),
  };
}

function actionOf({ httpGet, tcpSocket, grpc, exec }: Probe): string {
  if (httpGet) return `GET ${httpGet.path ?? '/'} on port ${httpGet.port}`;
  if (tcpSocket) return `TCP port ${tcpSocket.port}`;
  return grpc ? `gRPC on port ${grpc.port}` : excerpt(exec?.command?.join(' '));
}

/** The container's first port, if it declares some and the probed one is not among them. */
function declaredInstead({ spec }: ContainerCase, probed: number | string | undefined) {
  const { ports = [] } = spec;
  const isDeclared = ports.some(({ name, containerPort }) =>
    [name, containerPort].includes(probed),
  );
  return probed === undefined || isDeclared ? undefined : ports[0]?.containerPort;
}
