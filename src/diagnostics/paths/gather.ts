/** Asks nodes for their paths, and joins the answers to a report. A worker's answer may hold anything. */

import { askPeer } from '../../actors/messages/message.ts';
import type { MeshPath, NodePath, PathsReport } from '../../contracts/paths.ts';
import type { PodPath } from '../../contracts/pod-paths.ts';
import type { NodeStatusReport } from '../../control/types.ts';
import { hasCode, messageOf, SkeinError } from '../../lib/errors.ts';
import type { Mesh, PeerId } from '../../mesh/types.ts';
import { OWN_PATHS } from './own-paths.ts';

export type PathSources = {
  readonly mesh: Pick<Mesh, 'request'>;
  readonly status: () => Pick<NodeStatusReport, 'node' | 'members' | 'witnesses'>;
};

type Fields = Readonly<Partial<Record<string, unknown>>>;
type Asked = NodeStatusReport['members'][number];
type Names = ReadonlyMap<PeerId, string>;

/** The pairs of more nodes than this are too many to read. */
const NODES_MAX = 20;
const TEXT_LENGTH_MAX = 300;
const POD_TRANSPORTS: readonly PodPath['transport'][] = ['vxlan', 'routed', 'wireguard', 'none'];

/**
 * Returns the paths from `node`; without it from all nodes, or in a large cluster from this one. Rejects
 * with config-invalid if there is no such node.
 */
export async function gatherPaths(sources: PathSources, node?: string): Promise<PathsReport> {
  const { node: self, members, witnesses = [] } = sources.status();
  const names: Names = new Map([...members, ...witnesses].map((one) => [one.peer, one.node]));
  const isCut = node === undefined && members.length > NODES_MAX;
  const only = isCut ? self : node;
  const asked = members.filter((member) => only === undefined || member.node === only);
  if (asked.length === 0) {
    throw new SkeinError('config-invalid', `there is no node "${only}"; see: skein status`);
  }
  const reports = await Promise.all(asked.map((member) => ask(sources, member, names)));
  const cut = `only the paths of ${self} are shown, as there are over ${NODES_MAX} nodes; for another: skein status --paths <node>`;
  return {
    paths: reports
      .flatMap(({ paths }) => paths)
      .sort((a, b) => a.from.localeCompare(b.from) || a.to.localeCompare(b.to)),
    warnings: [...reports.flatMap(({ warnings }) => warnings), ...(isCut ? [cut] : [])],
  };
}

async function ask({ mesh }: PathSources, member: Asked, names: Names): Promise<PathsReport> {
  const { node, peer, connected } = member;
  if (!connected) return { paths: [], warnings: [`node ${node} is not connected`] };
  try {
    const answer = await askPeer(mesh, OWN_PATHS, { peer });
    return { paths: pathsIn((answer ?? {}) as Fields, node, names), warnings: [] };
  } catch (error) {
    const problem = hasCode(error, 'remote-failed')
      ? 'cannot report its paths; upgrade it if it runs an older release'
      : 'does not answer';
    return { paths: [], warnings: [`node ${node} ${problem} (${textOf(messageOf(error))})`] };
  }
}

function pathsIn(answer: Fields, from: string, names: Names): NodePath[] {
  const links = byKey(answer['mesh'], 'peer');
  const pods = byKey(answer['pods'], 'node');
  const unlinked = new Set(listOf(answer['unlinked']));
  return [...names].flatMap(([peer, to]) => {
    const [link, pod] = [links.get(peer), pods.get(to)];
    const none = unlinked.has(peer) ? ({ transport: 'none' } as const) : undefined;
    const mesh = link === undefined ? none : meshPathOf(link, names);
    if (mesh === undefined && pod === undefined) return [];
    return { from, to, ...(mesh && { mesh }), ...(pod && { pods: podPathOf(pod) }) };
  });
}

function meshPathOf(link: Fields, names: Names): MeshPath {
  const { via, address, behindNat, seenAs, reason, roundTripMs } = link;
  const relay = typeof via === 'string' ? (names.get(via) ?? via) : undefined;
  return {
    transport: relay === undefined ? 'direct' : 'relayed',
    ...textsOf({ via: relay, endpoint: address, seenAs: behindNat && seenAs, reason }),
    ...timeOf(roundTripMs),
  };
}

function podPathOf({
  transport,
  via,
  endpoint,
  reason,
  roundTripMs,
  mtu,
}: Fields): Omit<PodPath, 'node'> {
  return {
    transport: POD_TRANSPORTS.find((known) => known === transport) ?? 'none',
    ...textsOf({ via, endpoint, reason }),
    ...timeOf(roundTripMs),
    ...(Number.isInteger(mtu) && { mtu: Number(mtu) }),
  };
}

const listOf = (value: unknown): readonly unknown[] => (Array.isArray(value) ? value : []);

const byKey = (list: unknown, key: string): ReadonlyMap<unknown, Fields> =>
  new Map((listOf(list) as (Fields | null)[]).map((item) => [item?.[key], item ?? {}]));

const textOf = (text: string): string => text.slice(0, TEXT_LENGTH_MAX);

/** The fields that are strings. */
function textsOf(fields: Fields): Record<string, string> {
  const texts = Object.entries(fields).filter(([, value]) => typeof value === 'string');
  return Object.fromEntries(texts.map(([name, value]) => [name, textOf(String(value))]));
}

function timeOf(ms: unknown): { readonly roundTripMs?: number } {
  return typeof ms === 'number' && Number.isFinite(ms)
    ? { roundTripMs: Math.round(ms * 100) / 100 }
    : {};
}
