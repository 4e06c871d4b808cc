/** Gives each TCP socket a port on which the proxies listen for it. Pure. */

import { formatKey } from '../../../src/client/keys.ts';
import { PROXY_PORTS, SHARED_INGRESS_SERVICE } from '../../common/routing/ingress-services.ts';
import type { Socket } from '../../common/routing/model.ts';
import { proxyPortOf, recordKeyOf } from '../../common/routing/proxy-ports.ts';

type PortsRecord = Readonly<Record<string, string>>;

/**
 * Fixed proxy ports for ports 80 and 443 of the shared ingress Service, so that Ingresses work
 * however many ports Gateways take.
 */
const RESERVED = new Map(
  [80, 443].map((port, index) => [
    recordKeyOf({ ingressService: formatKey(SHARED_INGRESS_SERVICE), port }),
    PROXY_PORTS.first + index,
  ]),
);

/**
 * Returns the next data of the ConfigMap PORTS_RECORD. Sockets keep their ports; a socket for which
 * no port is left gets no entry. A port on which some proxy is still `listening` is not given to
 * another socket, because that proxy would answer with the routes of the former socket.
 */
export function allocatePorts(
  sockets: readonly Pick<Socket, 'ingressService' | 'port' | 'protocol'>[],
  before: PortsRecord,
  listening: ReadonlySet<number>,
): PortsRecord {
  const record: Record<string, string> = {};
  const taken = new Set(RESERVED.values());
  const waiting: string[] = [];
  for (const socket of sockets) {
    if (socket.protocol === 'UDP') continue;
    const key = recordKeyOf(socket);
    const held = proxyPortOf({ data: before }, socket);
    const port = RESERVED.get(key) ?? (held === undefined || taken.has(held) ? undefined : held);
    if (port === undefined) {
      waiting.push(key);
      continue;
    }
    taken.add(port);
    record[key] = String(port);
  }
  // Do not reuse a port that is only now being released: a proxy may have opened it and not
  // reported that yet.
  const released = new Set(Object.values(before).map(Number));
  let port: number = PROXY_PORTS.first;
  for (const key of waiting) {
    while (taken.has(port) || listening.has(port) || released.has(port)) port++;
    if (port > PROXY_PORTS.last) break;
    record[key] = String(port++);
  }
  return record;
}
