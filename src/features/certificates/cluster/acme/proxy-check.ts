/**
 * Sends each node's proxy a test HTTP-01 challenge before the ACME server is asked to validate,
 * because the server rate-limits failed validations. The proxies are contacted directly, since many
 * sites cannot reach their own public address.
 */

import { once } from 'node:events';
import type { IncomingMessage } from 'node:http';
import { connect } from 'node:net';
import { text } from 'node:stream/consumers';
import type { ControllerContext } from '../../../../../agents/cluster/common/controller.ts';
import { proxyNodesOf, selectNodes } from '../../../../../agents/cluster/common/proxies.ts';
import { CHALLENGE_PORT } from '../../../../../agents/common/routing/issuance/names.ts';
import { CHALLENGES } from '../../../../../agents/common/routing/model.ts';
import { PORTS_RECORD, proxyPortOf } from '../../../../../agents/common/routing/proxy-ports.ts';
import type { IngressService } from '../../../../../agents/common/routing/translation.ts';
import { formatKey } from '../../../../client/keys.ts';
import { withDeadline } from '../../../../lib/async.ts';
import { hasCode, messageOf } from '../../../../lib/errors.ts';
import { cidrContains } from '../../../../lib/ip.ts';
import { http } from '../../../../lib/node-http.ts';
import { isConditionTrue } from '../../../../resources/common/conditions.ts';
import { Fault } from '../common/faults.ts';

type Deps = Pick<ControllerContext, 'client' | 'clock' | 'signal'>;
type Challenge = {
  readonly host: string;
  readonly thumbprint: string;
  /**
   * If true, one proxy that answers is enough. Close to expiry, a validation that may fail is
   * better than not trying.
   */
  readonly isUrgent: boolean;
};
type Target = { readonly address: string; readonly port: number; readonly service: IngressService };

const TOKEN = 'skein-self-check';
const ANSWER_MS_MAX = 5_000;

/**
 * Rejects with a Fault unless every ready node of `service` answers for the host. `service` is
 * undefined if the host's ingress Service has no port 80.
 */
export async function checkProxies(
  { client, clock, signal }: Deps,
  service: IngressService | undefined,
  challenge: Challenge,
): Promise<void> {
  const { host } = challenge;
  if (service === undefined)
    throw new Fault(
      'NoHTTPListener',
      `${host} cannot be proven by HTTP; give the Gateway an HTTP listener on port ${CHALLENGE_PORT}, or set dns01 in the issuer`,
    );
  const record = client.informer('ConfigMap').get(PORTS_RECORD);
  const port =
    proxyPortOf(record, { ingressService: formatKey(service), port: CHALLENGE_PORT }) ?? 0;
  const ready = client
    .informer('Node')
    .list()
    .filter((node) => isConditionTrue(node, 'Ready'));
  const proxies = selectNodes(proxyNodesOf(ready), service).flatMap(
    ({ name, ports, addresses: [address] }) =>
      address && ports.includes(port) ? { name, address } : [],
  );
  if (proxies.length === 0)
    throw new Fault(
      'WaitingForProxies',
      `No node serves port ${CHALLENGE_PORT} for ${host}; see \`skein status\``,
    );
  const deadline = { deadlineMs: ANSWER_MS_MAX, clock, what: 'the request', signal };
  const checks = proxies.map(async ({ name, address }) => {
    try {
      await withDeadline((signal) => ask({ address, port, service }, challenge, signal), deadline);
    } catch (error) {
      if (hasCode(error, 'aborted')) throw error;
      const remedy = `see \`skein why node/${name}\`, and whether it runs an older version`;
      throw new Fault(
        'WaitingForProxies',
        `The proxy of ${name} does not answer challenges for ${host} (${messageOf(error)}); ${remedy}`,
      );
    }
  });
  if (challenge.isUrgent)
    await Promise.any(checks).catch(({ errors }) => Promise.reject(errors[0]));
  else await Promise.all(checks);
}

async function ask(
  { address, port, service }: Target,
  { host, thumbprint }: Challenge,
  signal: AbortSignal,
): Promise<void> {
  const socket = connect({ host: address, port, signal });
  try {
    await once(socket, 'connect');
    if (service.proxyProtocolFrom?.some((cidr) => cidrContains(cidr, socket.localAddress ?? '')))
      socket.write('PROXY UNKNOWN\r\n');
    const options = {
      path: `${CHALLENGES}/${TOKEN}`,
      headers: { host },
      createConnection: () => socket,
    };
    const response = await new Promise<IncomingMessage>((resolve, reject) =>
      http.get(options, resolve).on('error', reject),
    );
    if (response.statusCode !== 200) throw new Error(`status ${response.statusCode}`);
    const expected = `${TOKEN}.${thumbprint}`;
    // Check the length before reading: an application may have answered, with a body of any size.
    const fits = Number(response.headers['content-length']) === expected.length;
    if (!fits || (await text(response)) !== expected)
      throw new Error('an application or another issuer answers');
  } finally {
    socket.destroy();
  }
}
