/** A node's answers to `why` and the overview, for the API and the control socket alike. */

import type { StreamsFor } from '../api/streams/pod-target.ts';
import type { Client } from '../client/types.ts';
import type { Explanation } from '../contracts/diagnostics.ts';
import type { Journal } from '../contracts/journal.ts';
import type { NodeStatusReport } from '../control/types.ts';
import type { Clock } from '../lib/clock.ts';
import { runYielding, type Steps } from '../lib/event-loop/time-budget.ts';
import { gatherFindings, quorumFindings } from './findings.ts';
import { readJournal } from './journal/read-journal.ts';
import { newestFirst, TOPICS } from './journal/ring.ts';
import { ProxyObservations } from './outbound/observations.ts';
import { hasProxy } from './outbound/serve.ts';
import type { ClusterState, OtherChecks } from './overview/compose.ts';
import { OverviewFeed } from './overview/feed.ts';
import { asLastKnown, qualify } from './overview/last-known.ts';
import { describeMembers, type MemberSources } from './overview/members.ts';
import { type Survey, Surveys } from './overview/surveys.ts';
import { countWorkloads } from './overview/workloads.ts';
import { pathEvidence } from './paths/evidence.ts';
import { gatherPaths } from './paths/gather.ts';
import { PACES, type Pace, UNOBSERVED } from './traffic/observations.ts';
import { nodesOf, observeTraffic, type TrafficSources } from './traffic/sources.ts';
import type { Answers, ReadAccess } from './types.ts';
import type { ForecastSources } from './what-if/forecast.ts';
import { findReport } from './why/cluster/copies.ts';
import type { EndedRun, WhyContext, WhyExtension } from './why/common/explainer.ts';
import { refOf } from './why/common/refs.ts';
import { type ConnectionSettings, explainConnection } from './why/connection.ts';
import { type DeadPodSources, reportEnded, withDeadPod } from './why/dead-pods.ts';
import { explain, prepareIndexes } from './why/explain.ts';
import { explainersWith } from './why/explainers.ts';
import { resolveRef } from './why/kind-names.ts';
import { LastOutputs } from './why/last-outputs.ts';
import { explainLeader } from './why/leader.ts';
import { findProblems } from './why/problems.ts';
import { ALL_NODES, withProxyProblem } from './why/proxy-cause.ts';

export type AnswerComponents = MemberSources &
  DeadPodSources &
  ForecastSources &
  TrafficSources & {
    readonly client: Client;
    readonly network: ConnectionSettings;
    /** The settings that decide when the pods of a lost node are replaced. */
    readonly replacement?: Pick<WhyContext, 'standIns' | 'defaultTolerationSeconds'>;
    readonly streamsFor: StreamsFor;
    readonly store: { revision(): number };
    readonly journal: Pick<Journal, 'read'>;
    readonly clock: Clock;
    readonly status: () => NodeStatusReport;
    /** See `ClusterState`. Default: false. */
    readonly inheritsRemovedVersions?: () => boolean;
  };

type Question<T> = (context: WhyContext) => Steps<T>;
type Observed = Pick<WhyContext, 'traffic' | 'proxies'>;

const PROBLEMS_MAX = 100;
const TIMELINE_MS = 3_600_000;
/**
 * The access with which alerts are computed. It excludes logs, since alerts leave the site and logs
 * may contain anything.
 */
const WITHOUT_LOGS: ReadAccess = {
  mayRead: () => true,
  mayReadLog: () => false,
  mayList: () => true,
};

/** Creates the answers; nothing runs until one is asked for. */
export function createAnswers(
  components: AnswerComponents,
  features: readonly WhyExtension[],
): Answers {
  const explainers = explainersWith(features);
  const { client, store, journal, clock } = components;
  const { clusterId } = components.status();
  const outputs = new LastOutputs(components);
  const observations = observeTraffic(components);
  const proxyObservations = new ProxyObservations({
    ...components,
    nodes: () => nodesOf(components),
  });
  const leadership = (status: NodeStatusReport) =>
    explainLeader({ journal, status, nowMs: clock.nowMs() });

  function probeAndAsk<T>(access: ReadAccess, question: Question<T>, pace: Pace) {
    // A proxy's fault that no object blames is shown only to a user who may get nodes.
    const probesFirst = pace !== PACES.object && hasProxy() && access.mayRead(ALL_NODES);
    return proxyObservations.around({ pace, probesFirst }, (proxies) =>
      observations.around(pace, (traffic) => ask(access, question, { traffic, proxies })),
    );
  }

  async function ask<T>(access: ReadAccess, question: Question<T>, observed: Observed) {
    await prepareIndexes(client);
    return outputs.around((read) => {
      const outputOf = (run: EndedRun) =>
        access.mayReadLog(refOf(run.pod)) ? read(run) : undefined;
      const { mayRead } = access;
      return runYielding(
        question({
          client,
          clusterId,
          networkPolicy: components.network.networkPolicy,
          ...components.replacement,
          journal,
          mayRead,
          outputOf,
          ...observed,
          explainers,
          nowMs: clock.nowMs(),
        }),
        clock,
      );
    });
  }

  async function survey(access: ReadAccess): Promise<Survey> {
    const { problems, ...found } = await probeAndAsk(access, findProblems, PACES.overview);
    const workloads = await runYielding(countWorkloads(client, access), clock);
    return {
      workloads,
      problems: problems.slice(0, PROBLEMS_MAX),
      problemCount: problems.length,
      ...found,
    };
  }

  async function surveyForAlerts(access: ReadAccess): Promise<Survey> {
    const findAll = (context: WhyContext) => findProblems(context, { isForAlerts: true });
    const { problems, proxyFaults } = await probeAndAsk(access, findAll, PACES.alerts);
    return { workloads: [], problems, problemCount: problems.length, proxyFaults };
  }

  async function observe(): Promise<ClusterState> {
    const status = components.status();
    const since = new Date(clock.nowMs() - TIMELINE_MS).toISOString();
    const timeline = TOPICS.filter((topic) => topic !== 'scheduling')
      .flatMap((topic) => journal.read({ topic }).filter(({ time }) => time >= since))
      .sort(newestFirst);
    const members = await describeMembers(components, status);
    const inheritsRemovedVersions = components.inheritsRemovedVersions?.() ?? false;
    return { status, timeline, members, leadership: leadership(status), inheritsRemovedVersions };
  }

  async function otherChecks(): Promise<OtherChecks> {
    const status = components.status();
    const members = status.members.filter(
      ({ node, connected }) => connected && node !== status.node,
    );
    const view = { status: { ...status, members }, leadership: leadership(status) };
    const { problems, silentNodes } = await gatherFindings(components.mesh, view, []);
    const ofNodes = problems.flatMap(({ subject, ...rest }) =>
      subject ? { subject, ...rest } : [],
    );
    return { problems: ofNodes, silentNodes };
  }

  /**
   * Adds a Node's network paths to its explanation. The paths name all other nodes, so the user
   * must be allowed to list nodes.
   */
  async function withPaths(explanation: Explanation, access: ReadAccess): Promise<Explanation> {
    const { apiVersion, kind, name } = explanation.subject;
    if (apiVersion !== 'v1' || kind !== 'Node' || !access.mayList({ apiVersion, kind }))
      return explanation;
    if (!components.status().members.some(({ node }) => node === name)) return explanation;
    const { paths } = await gatherPaths(components, name);
    return { ...explanation, evidence: [...explanation.evidence, ...pathEvidence(paths)] };
  }

  const explainObject: Answers['explain'] = async (object, access, { probes = true } = {}) => {
    const question = (context: WhyContext) => explain(object, context);
    const explanation = probes
      ? await probeAndAsk(access, question, PACES.object)
      : await ask(access, question, { traffic: UNOBSERVED });
    return explanation && withPaths(explanation, access);
  };
  const qualified = (explanation: Explanation | undefined) =>
    explanation && qualify(explanation, components.status());

  const revision = () => store.revision();
  const objects = () => components.status().store.objects;
  const surveys = new Surveys({ clock, revision, objects, survey });
  const alertSurveys = new Surveys({ clock, revision, objects, survey: surveyForAlerts });
  const feed = new OverviewFeed({ clock, surveys, observe, otherChecks });
  return {
    explain: (object, access, options) => explainObject(object, access, options).then(qualified),
    explainWithDeadPod: (object, access) =>
      withDeadPod(components, { object, access }, explainObject(object, access)).then(qualified),
    ended: (question) => reportEnded(components, question),
    journal: (question, access) => readJournal(components, question, access),
    resolve: (question) => resolveRef(client, question),
    async explainConnection(question, { mayList }) {
      const answer = await explainConnection(
        { ...components.network, client, clock, mayList },
        question,
      );
      const { node, quorum } = components.status();
      return quorum ? answer : { ...answer, reason: asLastKnown(answer.reason, node) };
    },
    status: components.status,
    volume: (name) => findReport(name, { client, clusterId }),
    paths: (node) => gatherPaths(components, node),
    async whatIf(machine, { mayRead }, signal) {
      const { forecast } = await import('./what-if/forecast.ts');
      return forecast(components, { machine, mayRead, signal });
    },
    explainLeader: async () => leadership(components.status()),
    overviews: (access, signal, options) => feed.lines(access, signal, options),
    async findings(signal, mayRead = WITHOUT_LOGS.mayRead) {
      const { last, next } = await alertSurveys.get({ ...WITHOUT_LOGS, mayRead }, signal);
      const { problems = [], proxyFaults } = (await next) ?? last ?? {};
      const status = components.status();
      if (!status.quorum) return undefined;
      const view = { status, leadership: leadership(status) };
      const found = await gatherFindings(components.mesh, view, problems);
      return { ...found, problems: withProxyProblem(found.problems, proxyFaults) };
    },
    async quorumFindings() {
      const status = components.status();
      return quorumFindings({ status, leadership: leadership(status) });
    },
  };
}
