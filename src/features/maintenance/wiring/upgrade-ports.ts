/** Connects Upgrades with consensus, the mesh and the nodes' health checks. */

import { WITNESS_LEVEL } from '../../../consensus/versions.ts';
import { SkeinError } from '../../../lib/errors.ts';
import { listOf, type Shape, withFields } from '../../../lib/shapes.ts';
import { peerOfNode, readAllNodes, readMembers } from '../../../membership/members.ts';
import { WITNESS_HEALTH_METHOD } from '../../../membership/witness-protocol.ts';
import { readWitnesses, witnessOfName } from '../../../membership/witness-records.ts';
import type { CommonCore, NodeContext } from '../../../node/context.ts';
import type { OwnHealth, UpgradePorts } from '../cluster/upgrades/ports.ts';
import { installersOf } from './installers.ts';

type Finding = { readonly check: string; readonly why: unknown; readonly note?: unknown };

const HEALTH_METHOD = 'upgrade.health';
const HEALTH_DEADLINE_MS = 10_000;
/** A sound release may warn here, as of a setting that it no longer needs. */
const ADVISORY_CHECKS = ['priority', 'settings'];
const FAULTS_MAX = 64;

const isWord: Shape = (value) => typeof value === 'string' && /^[ -~]{1,64}$/.test(value);
const isHealth = withFields({ incarnation: isWord, faults: listOf(isWord, FAULTS_MAX) });

/** Answers the leader's health gate. Call it last, so that an answer means a complete start. */
export function serveUpgradeHealth(
  { mesh, store }: CommonCore,
  findings: () => readonly Finding[],
): void {
  mesh.serve(HEALTH_METHOD, async (_body, from, signal): Promise<OwnHealth> => {
    if (!readMembers(store).some(({ peer }) => peer === from)) {
      throw new SkeinError('not-admitted', "only a replica may ask for a node's health");
    }
    await store.readBarrier({ signal });
    const faults = findings()
      .filter(
        ({ check, why, note }) => (why ?? note) !== undefined && !ADVISORY_CHECKS.includes(check),
      )
      .map(({ check }) => check);
    return { incarnation: String(mesh.incarnation), faults };
  });
}

/** The ports of the leader's controller. */
export async function upgradePorts({
  core,
  shared,
}: Pick<NodeContext, 'core' | 'shared'>): Promise<UpgradePorts> {
  const { consensus, mesh, store } = core;
  const { nodeChaosPorts } = await import('../../chaos/wiring/node-chaos-ports.ts');
  return {
    installers: installersOf({ core }),
    members() {
      const replicas = new Set(readMembers(store).map(({ node }) => node));
      const names = new Set(readAllNodes(store).map(({ node }) => node));
      return [...names].sort().map((name) => ({ name, isReplica: replicas.has(name) }));
    },
    witnesses: () =>
      readWitnesses(store).map(({ node, peer }) => {
        const { product, max } = consensus.levels().members.get(peer) ?? {};
        return { name: node, version: product || undefined, isTooOld: max === WITNESS_LEVEL };
      }),
    level: () => consensus.levels().level,
    observeVoters: nodeChaosPorts(core, shared.clock).observeVoters,
    async healthOf(node, signal) {
      const witness = witnessOfName(store, node);
      const peer = witness?.peer ?? peerOfNode(store, node);
      const method = witness ? WITNESS_HEALTH_METHOD : HEALTH_METHOD;
      const options = { deadlineMs: HEALTH_DEADLINE_MS, signal };
      const answer = await mesh.request(peer, method, {}, options);
      if (isHealth(answer)) return answer as OwnHealth;
      throw new SkeinError('data-damaged', `${node} gave no usable report of its health`);
    },
    transferLeadership: () => consensus.transferLeadership(),
  };
}
