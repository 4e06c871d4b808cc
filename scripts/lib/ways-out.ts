/**
 * The rule that every call to a server outside the cluster goes through src/lib/outbound/. A file
 * that opens connections itself would ignore the company's proxy and CAs, so each such file is
 * listed here with the place that it talks to.
 */

export const OUTBOUND = 'src/lib/outbound/';

const PODS = 'pods and Services, which are never proxied';
const NODES = "the cluster's nodes, which are never proxied";
const MACHINE = 'a socket of this machine';
const DNS = 'name servers, to which an HTTP proxy does not lead';

export const OWN_CONNECTIONS: Readonly<Record<string, string>> = {
  'agents/cluster/common/rfc2136/name-server.ts': DNS,
  'agents/node/dns/relay/relay-main.ts': DNS,
  'agents/node/dns/relay/stub-relay.ts': MACHINE,
  'agents/node/ingress/haproxy/runtime-api.ts': MACHINE,
  'agents/node/pods/common/dialer.ts': PODS,
  'agents/node/pods/containers/http-get.ts': PODS,
  'agents/node/pods/devices/kubelet-socket.ts': MACHINE,
  'agents/node/pods/plugins/grpc.ts': MACHINE,
  'agents/node/pods/probes/grpc.ts': PODS,
  'agents/node/pods/runtime/containerd/streams/stream-server.ts': MACHINE,
  'agents/node/pods/runtime/docker/docker-runtime.ts': MACHINE,
  'agents/node/pods/runtime/trial.ts': MACHINE,
  'src/api/aggregation/backend.ts': PODS,
  'src/api/custom-metrics/scrape.ts': PODS,
  'src/api/proxy/endpoints.ts': PODS,
  'src/api/sites/site-proxy.ts': "a site's API, inside the link that the site has opened",
  'src/api/webhooks/connect.ts': PODS,
  'src/api/webhooks/post.ts': PODS,
  'src/cli/api/proxy.ts': MACHINE,
  'src/control/admin-access.ts': MACHINE,
  'src/control/client.ts': MACHINE,
  'src/features/chaos/faults/dns/dns-proxy.ts': DNS,
  'src/features/chaos/faults/node/confirm.ts': NODES,
  'src/features/certificates/cluster/acme/order.ts': 'an ACME server, through session.ts',
  'src/features/certificates/cluster/acme/proxy-check.ts': NODES,
  'src/features/certificates/cluster/acme/session.ts':
    'an ACME server, through the outbound client',
  'src/features/chaos/node/probes/checks.ts': "a probe's target, as a pod would reach it",
  'src/features/fleet/cluster/services/flows/tcp.ts': PODS,
  'src/features/fleet/wiring/forwarder.ts': NODES,
  'src/features/volumes/node/link-monitor.ts': NODES,
  'src/features/volumes/node/nbd-main.ts': MACHINE,
  'src/features/volumes/node/qmp.ts': MACHINE,
  'src/lab/chaos/api-client.ts': NODES,
  'src/lib/kernel-answers.ts': NODES,
  'src/mesh/fleet/dial.ts': 'a hub that is reached without a proxy',
  'src/sandbox/front.ts': MACHINE,
  'src/workers/worker/passthrough.ts': NODES,
};

const TYPE_IMPORTS = /^import type [^;]*;|\btype \w+(?: as \w+)?(?=\s*[,}])/gm;
const WAYS_OUT = [
  // The clients of Node's modules, and these modules as a whole.
  /\b(?:request|get|Agent|globalAgent|connect|createConnection)\b[^;{]*\} from 'node:(?:https?|http2|tls|net)'/,
  /import (?:\* as )?\w+(?:, \{[^}]*\})? from 'node:(?:https?|http2|tls|net)'/,
  /(?:import|require|getBuiltinModule)\('node:(?:https|http2|tls|net)'\)/,
  /\bhttp\.(?:request|get|Agent)\b|\bproxyEnv\b|new Socket\(\)/,
  // Packages and programs that are clients.
  /(?:from |import\()'(?:undici|axios|acme-client|socks|[\w-]*proxy-agent)[/']/,
  /new WebSocket\(|\bcreateRemoteJWKSet\b|(?:Command|Program)\(\s*'(?:curl|wget)'/,
  // The global fetch, but not the declaration of a method with that name.
  /(?<![.#\w]|async )fetch\((?!\)|\w+:)|globalThis\.fetch/,
];

/** Returns the code by which the source `text` opens a connection itself, if it has any. */
export function ownConnectionIn(text: string): string | undefined {
  const values = text.replace(TYPE_IMPORTS, '');
  const code = values.includes('function fetch(') ? values.replaceAll('fetch(', '') : values;
  return WAYS_OUT.map((way) => way.exec(code)?.[0]).find(Boolean);
}
