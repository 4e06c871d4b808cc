/** Puts one user's overview together. Pure. */

import type {
  Explanation,
  JournalEntry,
  Member,
  Overview,
  Problem,
  Witness,
} from '../../contracts/diagnostics.ts';
import { twoMachinesAdvice } from '../../control/two-machines.ts';
import type { NodeStatusReport } from '../../control/types.ts';
import { EVERY_OBJECT, type ReadAccess } from '../types.ts';
import { withVisibleHealth } from '../visible-health.ts';
import { kubectl, shell } from '../why/common/commands.ts';
import { refTo } from '../why/common/refs.ts';
import { withProxyProblem } from '../why/proxy-cause.ts';
import { addUnobserved, PROBE_MISSED } from '../why/unobserved.ts';
import { lostVoter } from './last-known.ts';
import type { Survey } from './surveys.ts';

/** The failing health checks of the other connected replicas, and those that have not answered. */
export type OtherChecks = {
  readonly problems: readonly Problem[];
  readonly silentNodes: readonly string[];
};

/** The cluster as the answering node sees it, whoever asks. */
export type ClusterState = {
  readonly status: Pick<
    NodeStatusReport,
    'node' | 'leader' | 'term' | 'quorum' | 'health' | 'role' | 'members' | 'witnesses'
  >;
  readonly members: readonly Member[];
  readonly leadership: Explanation;
  /** Absent if the other replicas were not asked. */
  readonly otherChecks?: OtherChecks;
  /** True if discovery lists removed API versions only because an older release did. */
  readonly inheritsRemovedVersions?: boolean;
  /** The newest first. */
  readonly timeline: readonly JournalEntry[];
};

const TIMELINE_MAX = 100;
/**
 * Health checks that are not listed as problems. A lost quorum is reported separately, and a
 * warning of `priority` may never have any effect.
 */
const UNLISTED_CHECKS: ReadonlySet<string> = new Set(['quorum', 'priority']);

const REMOVED_VERSIONS: NonNullable<Overview['settingAdvice']> = {
  cause:
    'As before its upgrade, this cluster lists API versions that Kubernetes has removed. Programs such as Argo CD then see Deployments and Ingresses twice, and prune only some of them',
  remedies: [
    {
      text: 'Put "listRemovedVersions: false" into config.yaml of one replica, and restart it; kubectl and Helm still apply old manifests. "true" keeps the list, and ends this advice',
    },
  ],
};

const nodeRef = (name: string) => refTo('Node', undefined, name);

/** Leaves out every node, problem and entry whose object `access` may not get. */
export function composeOverview(state: ClusterState, survey: Survey, access: ReadAccess): Overview {
  const { node, quorum, leader, term } = state.status;
  const members = state.members.filter((member) => access.mayRead(nodeRef(member.node)));
  const witnesses = access.mayRead(nodeRef('')) ? (state.status.witnesses ?? []) : [];
  const all = orderProblems(
    withoutRepeats([
      ...leadershipProblems(state, access),
      ...lostVoters(node, members, survey),
      ...lostWitnesses(node, witnesses),
      ...(access.mayRead(nodeRef(node))
        ? failedChecks(withVisibleHealth(state.status, access))
        : []),
      ...(state.otherChecks?.problems ?? []).filter(({ subject }) => access.mayRead(subject)),
    ]),
    survey.problems,
  );
  const problems = orderProblems([], withProxyProblem(all, survey.proxyFaults));
  const unobserved = (state.otherChecks?.silentNodes ?? [])
    .filter((name) => access.mayRead(nodeRef(name)))
    .map((name) => ({
      subject: nodeRef(name),
      reason: PROBE_MISSED,
      cause: `Node ${name} is connected, but has not answered with its health checks`,
    }))
    .reduce(addUnobserved, survey.unobserved);
  const advice = access.mayRead(nodeRef('')) && twoMachinesAdvice(state.status);
  const timeline = state.timeline.values().filter(({ subject }) => access.mayRead(subject));
  return {
    node,
    quorum,
    term,
    ...(access.mayRead(EVERY_OBJECT) && { isComplete: true }),
    members,
    workloads: survey.workloads,
    ...(quorum && survey.down && { down: survey.down }),
    problems,
    ...(leader && access.mayRead(nodeRef(leader.node)) && { leader: leader.node }),
    problemCount: problems.length - survey.problems.length + survey.problemCount,
    ...(witnesses.length > 0 && { witnesses: witnessesOf(state.status) }),
    ...(unobserved && { unobserved }),
    ...(advice && { advice }),
    ...(state.inheritsRemovedVersions &&
      access.mayRead(nodeRef('')) && { settingAdvice: REMOVED_VERSIONS }),
    timeline: timeline.take(TIMELINE_MAX).toArray(),
  };
}

/** Every replica reports that the replicas' access settings differ. The first report is kept. */
export function withoutRepeats<P extends Pick<Problem, 'part'>>(problems: readonly P[]): P[] {
  const first = problems.find(({ part }) => part === 'access-settings');
  return problems.filter((problem) => problem.part !== 'access-settings' || problem === first);
}

/** Failures of nodes come before those of workloads, which they often cause. */
function orderProblems(own: readonly Problem[], found: readonly Problem[]): Problem[] {
  const rank = ({ subject, severity }: Problem) =>
    severity === 'warning' ? 2 : subject.kind === 'Node' ? 0 : 1;
  const bySeverity = (problem: Problem) => (problem.severity === 'critical' ? 0 : 1);
  const urgent = own.filter(({ severity }) => severity !== 'warning');
  const minor = own.filter(({ severity }) => severity === 'warning');
  return [...urgent, ...found, ...minor].sort(
    (a, b) => rank(a) - rank(b) || bySeverity(a) - bySeverity(b),
  );
}

function leadershipProblems({ status, leadership }: ClusterState, access: ReadAccess): Problem[] {
  const { evidence: _evidence, ...verdict } = leadership;
  const problem = { ...verdict, affected: [], affectedCount: 0 };
  // The verdict's text names nodes, so only users who may read nodes get it.
  const maySeeNodes = access.mayRead(nodeRef(''));
  if (status.quorum) return verdict.severity !== 'ok' && maySeeNodes ? [problem] : [];
  if (maySeeNodes) return [{ ...problem, severity: 'critical' }];
  return [
    {
      ...problem,
      subject: nodeRef(status.node),
      severity: 'critical',
      cause: 'There is no leader: writes are refused, running workloads go on',
      remedies: [{ text: 'If this lasts, tell an administrator of the cluster' }],
    },
  ];
}

function lostVoters(self: string, members: readonly Member[], survey: Survey): Problem[] {
  const isReported = (node: string) =>
    survey.problems.some(
      ({ subject, severity }) =>
        subject.kind === 'Node' && subject.name === node && severity !== 'warning',
    );
  return members
    .filter(({ node, role, connected }) => role === 'voter' && !connected && !isReported(node))
    .map(({ node }) => ({
      subject: nodeRef(node),
      ...lostVoter(self, node),
      affected: [],
      affectedCount: 0,
    }));
}

function witnessesOf({ witnesses = [] }: ClusterState['status']): Witness[] {
  return witnesses.map(({ node, voter, connected, fault, version }) => ({
    node,
    voter,
    connected,
    ...(fault !== undefined && { fault }),
    ...(version !== undefined && { version }),
  }));
}

/**
 * Returns a problem for each witness that is unreachable or has a fault. A witness has no Node
 * object, so the subject is the node that reports the problem.
 */
export function lostWitnesses(
  node: string,
  witnesses: readonly (Omit<Witness, 'version'> & { readonly obstacle?: string })[],
): Problem[] {
  return witnesses
    .filter(({ connected, fault }) => !connected || fault !== undefined)
    .map(({ node: name, voter, connected, fault, obstacle }) => ({
      subject: nodeRef(node),
      severity: voter ? 'error' : 'warning',
      reason: connected ? 'WitnessImpaired' : 'WitnessUnreachable',
      part: name,
      cause: connected
        ? `The witness ${name}${voter ? ', which is a voter,' : ''} ${fault}`
        : `${node} cannot reach the witness ${name}${voter ? ', which is a voter' : ''}${httpsFindingsIn(obstacle)}`,
      remedies: [
        {
          text: connected
            ? `Check the disk and the network of ${name}`
            : `Check that it runs, on ${name}`,
          command: 'skein witness list',
        },
        { text: 'If it is gone for good, remove it', command: shell('skein', 'remove', name) },
      ],
      affected: [],
      affectedCount: 0,
    }));
}

/**
 * Returns the part of a witness' obstacle that tells of HTTPS and the proxy. The finding of plain
 * TCP is left out, because it varies from dial to dial, and each new cause would be a new alert.
 */
function httpsFindingsIn(obstacle = ''): string {
  const findings = obstacle.replace(/(^|; )TCP [^;]*/, '').replace(/^; /, '');
  return /the proxy|by HTTPS|:443 /.test(findings) ? `: ${findings}` : '';
}

/** One problem for each health check of a node that fails or warns. */
export function failedChecks({
  node,
  health,
}: Pick<NodeStatusReport, 'node' | 'health'>): Problem[] {
  return health
    .filter(({ check, detail }) => detail !== undefined && !UNLISTED_CHECKS.has(check))
    .map(({ check, ok, detail }) => ({
      subject: nodeRef(node),
      severity: ok ? 'warning' : 'error',
      reason: ok ? 'HealthWarning' : 'HealthCheckFailed',
      part: check,
      cause: `The check "${check}" of node ${node} ${ok ? 'warns' : 'fails'}: ${detail}`,
      remedies: [
        { text: `Examine the machine, on ${node}`, command: 'skein doctor' },
        { text: 'Read its conditions and events', command: kubectl('describe', nodeRef(node)) },
      ],
      affected: [],
      affectedCount: 0,
    }));
}
