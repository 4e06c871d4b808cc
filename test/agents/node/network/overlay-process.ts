/** The network agent of one host of overlay-hosts.ts, whose process stands in for the API. */

import { POD_RANGE_KIND } from '../../../../agents/common/pod-ranges.ts';
import { RuleHealth } from '../../../../agents/node/common/nftables/rule-health.ts';
import type { PodNetworkTarget } from '../../../../agents/node/common/pod-attachment.ts';
import {
  createNetworkAgent,
  type NetworkDeps,
  type NetworkOptions,
} from '../../../../agents/node/network/network.ts';
import type { RoutesOptions } from '../../../../agents/node/network/routes.ts';
import { systemClock as clock } from '../../../../src/lib/clock.ts';
import { messageOf } from '../../../../src/lib/errors.ts';
import { InvariantError } from '../../../../src/lib/invariant.ts';
import type { Node } from '../../../../src/resources/generated/kinds.ts';
import { FakeInformers } from '../../../support/fake-informers.ts';
import { podRange } from '../../../support/pod-range.ts';
import { processAgentDeps, restartsOf, startBystander } from '../common/agent-deps.ts';

export type ProcessOptions = Omit<RoutesOptions, 'encryption'> & {
  readonly nodeName: string;
  /** Default off. */
  readonly encryption?: NetworkOptions['encryption'];
  /** The address at which a witness sees the host. Default: there is none. */
  readonly seenAs?: string;
  /** Default true. */
  readonly synced?: boolean;
};

export type Request =
  | { readonly do: 'observe'; readonly nodes: Node[]; readonly members: Record<string, string> }
  | { readonly do: 'add range'; readonly cidr: string }
  | { readonly do: 'attach' | 'detach'; readonly target: PodNetworkTarget }
  | { readonly do: 'start' | 'die' | 'crash' | 'count restarts' | 'list paths' };

export type Report = {
  readonly annotations?: Record<string, string | null>;
  readonly warning?: string;
  readonly answer?: { readonly value?: unknown; readonly error?: string };
};

const options = JSON.parse(process.argv[2] ?? '') as ProcessOptions;
const informers = new FakeInformers(options);
const report = (message: Report) => void process.send?.(message);
const client = informers.clientWith({
  patch: async (_kind: string, _key: object, { body }: { body: { metadata?: Report } }) =>
    report(body.metadata ?? {}),
});
let peers: Record<string, string> = {};
const followers = new Set<() => void>();
function membersChanged(): void {
  for (const changed of followers) changed();
}
const members: NetworkDeps['members'] = {
  get: (name) => (peers[name] ? { peer: peers[name], apiPort: undefined } : undefined),
  follow(changed) {
    followers.add(changed);
    return () => followers.delete(changed);
  },
  addresses: () => ({ nodes: [], ranges: [] }),
  isMetered: () => false,
  links() {
    const { seenAs } = options;
    const link = { node: undefined, isRelayed: false, behindNat: true, peerBehindNat: false };
    return seenAs ? [{ ...link, dialledBy: 'self', seenAs }] : [];
  },
  followLinks: () => () => {},
  serve() {},
  request: () => Promise.reject(new Error('there is no mesh')),
  async identity() {
    const { loadIdentity } = await import('../../../../src/mesh/identity.ts');
    const { signText, verifyText } = await import('../../../../src/mesh/signatures.ts');
    const identity = await loadIdentity(`${options.stateDir}/identity`);
    return { secret: identity.bytes, sign: (text) => signText(identity, text), verify: verifyText };
  },
};
const deps = processAgentDeps({ client, clock }, options.nodeName);
const agent = createNetworkAgent(
  {
    ...deps,
    members,
    ruleHealth: new RuleHealth(clock),
    site: { problems: [], refresh: async () => false, concerns: () => false },
    siteChanged() {},
    linkLost() {},
    publish: async () => {},
    warn: (reason, text) => report({ warning: `${reason}: ${text}` }),
  },
  {
    encryption: 'off',
    keyAgeMsMax: 3_600_000,
    cniBinDirs: ['/opt/cni/bin', '/usr/lib/cni'],
    ...options,
  },
);

/** Violates an invariant in the agent's next look at the Nodes, and resolves then. */
function crash(): Promise<void> {
  const nodes = client.informer('Node');
  const { list } = nodes;
  membersChanged();
  return new Promise((resolve) => {
    nodes.list = () => {
      nodes.list = list;
      resolve();
      throw new InvariantError('on purpose', {});
    };
  });
}

async function perform(request: Request): Promise<unknown> {
  const { signal } = new AbortController();
  if ('target' in request) return agent.pods[request.do](request.target, signal);
  if (request.do === 'crash') return crash();
  if (request.do === 'count restarts') return restartsOf(deps);
  if (request.do === 'list paths') return agent.podPaths();
  await startBystander(deps);
  return agent.start();
}

process.on('message', (request: Request) => {
  if (request.do === 'die') process.kill(process.pid, 'SIGKILL');
  if (request.do === 'add range') return informers.put(POD_RANGE_KIND, podRange(request.cidr));
  if (request.do === 'observe') {
    for (const node of request.nodes) informers.put('Node', node);
    if (JSON.stringify(peers) !== JSON.stringify(request.members)) membersChanged();
    peers = request.members;
    return;
  }
  perform(request).then(
    (value) => report({ answer: { value } }),
    (error: unknown) => report({ answer: { error: messageOf(error) } }),
  );
});
