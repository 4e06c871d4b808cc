/**
 * The ConfigMap that records the ports on which proxies listen. Ingress Services show the same
 * numbers as `targetPort`s, but those cannot be trusted: a tenant could edit them to get the
 * traffic of another ingress Service.
 */

import type { ConfigMap } from '../kinds.ts';
import { PROXY_PORTS } from './ingress-services.ts';
import type { Socket } from './model.ts';

/** The ConfigMap that maps each `recordKeyOf` to a port of PROXY_PORTS. */
export const PORTS_RECORD = { namespace: 'kube-system', name: 'skein-ingress-ports' } as const;

type IngressServicePort = Pick<Socket, 'ingressService' | 'port'>;

/** `<namespace>.<name>.<port>`; unambiguous, since neither name has a dot. */
export const recordKeyOf = ({ ingressService, port }: IngressServicePort): string =>
  `${ingressService.replace('/', '.')}.${port}`;

/** The port on which proxies listen for a TCP socket; undefined until the record has it. */
export function proxyPortOf(
  record: Pick<ConfigMap, 'data'> | undefined,
  socket: IngressServicePort,
): number | undefined {
  const port = Number(record?.data?.[recordKeyOf(socket)]);
  const isInRange = port >= PROXY_PORTS.first && port <= PROXY_PORTS.last;
  return isInRange && Number.isInteger(port) ? port : undefined;
}
