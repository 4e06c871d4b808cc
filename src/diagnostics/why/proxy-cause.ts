/**
 * Puts the failures that a broken proxy causes under one problem. A failure counts only if a fresh
 * probe of the proxy has failed, and if the failure's own message blames a proxy. After the proxy
 * has returned, the failures that have not been retried yet are still one problem. Pure.
 */

import type { ObjectRef, Problem, Remedy } from '../../contracts/diagnostics.ts';
import type { Pod } from '../../resources/generated/kinds.ts';
import type { KubeObject } from '../../resources/types.ts';
import type { ProxyFault, ProxyProbe, ProxyView } from '../outbound/observations.ts';
import { PROXY_REASONS } from '../outbound/protocol.ts';
import { PROXY_REMEDIES } from '../outbound/remedies.ts';
import { conditionsIn, isFault } from './common/diagnosis.ts';
import type { Diagnosis } from './common/explainer.ts';
import { listOf, refTo, titleOf } from './common/refs.ts';

type AnyProblem = Omit<Problem, 'subject'> & { readonly subject?: ObjectRef };

/** The proxy is no object, and a setting of the nodes. The empty name stands for all of them. */
export const ALL_NODES: ObjectRef = refTo('Node', undefined, '');

const AFFECTED_MAX = 10;
const RECOVERED = 'ProxyRecovered';
/** The runtime may know the proxy under another name, and reports its failure in the words of Go. */
const RUNTIME_WORDS =
  /(?:Docker|containerd)'s proxy |proxyconnect tcp|Proxy Authentication Required/;
/** Any other answer of a proxy, such as 403 for a forbidden server, shows that the proxy works. */
const WORTH_A_PROBE =
  /the proxy \S+(?: on the way to \S+)? (?:cannot be reached|is not trusted|gave no|answered 407)/;
/** The proxy has accepted no connection. A probe that passes shows that this is over. */
const NOT_CONNECTED =
  /(?<!through )the proxy (\S+?)(?:, on the way to \S+)? cannot be reached: (?:proxyconnect tcp: dial|[a-z ]+\(E(?:CONNREFUSED|HOSTUNREACH|NETUNREACH|TIMEDOUT|NOTFOUND|AI_AGAIN)\))/;

/** Returns the diagnosis with the proxy as its cause, if the proxy is the cause. */
export function withProxyCause(own: Diagnosis, object: KubeObject, view: ProxyView): Diagnosis {
  if (!isFault(own) || isOfProxy(own) || own.reason === RECOVERED) return own;
  const text = blamesIn(messagesOf(own, object).join('\n'));
  if (!/proxy/i.test(text)) return own;
  // A pod's images are pulled by its node. Other work moves with the leader.
  const node = object.kind === 'Pod' ? (object as Pod).spec.nodeName : undefined;
  if (WORTH_A_PROBE.test(text)) view.suspect(node);
  const ofProxy = { ...own, culprit: ALL_NODES, evidence: [{ text: own.cause }, ...own.evidence] };
  const fault = faultBlamedBy(text, view.faults, node);
  if (fault !== undefined) {
    const cause = `${titleOf(object)} cannot reach its server: ${fault.message}`;
    return { ...ofProxy, reason: fault.reason, cause, remedies: remediesOf(fault) };
  }
  const proxy = NOT_CONNECTED.exec(text)?.[1];
  if (!view.working.some((probe) => probe.proxy === proxy && countsFor(probe, node))) return own;
  return {
    ...ofProxy,
    reason: RECOVERED,
    cause: `The proxy ${proxy} answers again, but Skein has not yet repeated the calls that failed while it was down`,
    remedies: [
      { text: 'Wait for the next attempt: after a long outage, the pause is several minutes' },
      { text: 'If the problem stays, try the proxy from each node', command: 'skein doctor' },
    ],
  };
}

/**
 * Returns `problems` with one problem for all `faults`, in place of the problems of objects and of
 * the nodes' health checks that the faults cause.
 */
export function withProxyProblem<T extends AnyProblem>(
  problems: readonly T[],
  faults: readonly ProxyFault[] = [],
): (T | Problem)[] {
  const first = faults.find(({ isTrusted }) => isTrusted) ?? faults[0];
  if (first === undefined) return [...problems];
  const ofObjects = problems.filter(
    (problem) => isOfProxy(problem) && problem.subject?.name === ALL_NODES.name,
  );
  const ofChecks = problems.filter(
    ({ part, cause }) => part !== undefined && faultBlamedBy(blamesIn(cause), faults, undefined),
  );
  const effects = [...ofObjects, ...ofChecks];
  const nodes = new Map(
    ofChecks.flatMap(({ subject }) => (subject ? [[subject.name, subject]] : [])),
  );
  const objects = ofObjects.flatMap(({ affected }) => affected);
  const parts = [
    ...objects.map(({ kind }) => kind),
    ...ofChecks.map(({ part, reason }) =>
      reason.startsWith('Health') ? `the check "${part}"` : part,
    ),
  ];
  const outage = effects.find((effect) => effect.outage)?.outage;
  const affects = parts.length > 0 ? `. This affects: ${[...new Set(parts)].join(', ')}` : '';
  const proxy: Problem = {
    subject: ALL_NODES,
    severity: effects.some(({ severity }) => severity === 'critical') ? 'critical' : 'error',
    reason: first.reason,
    cause: describeFaults(faults) + affects,
    remedies: remediesOf(first, first.node),
    affected: [...objects, ...nodes.values()].slice(0, AFFECTED_MAX),
    affectedCount: ofObjects.reduce((sum, one) => sum + one.affectedCount, nodes.size),
    ...(outage && { outage }),
  };
  return [proxy, ...problems.filter((problem) => !effects.includes(problem))];
}

const isOfProxy = ({ reason }: { readonly reason: string }): boolean =>
  PROXY_REASONS.some((one) => one === reason);

/** The texts in which Skein reports why the object's own call has failed. */
function messagesOf({ cause, culprit }: Diagnosis, object: KubeObject): string[] {
  if (object.kind === 'Pod') {
    const {
      phase,
      initContainerStatuses = [],
      containerStatuses = [],
    } = (object as Pod).status ?? {};
    const waiting = [...initContainerStatuses, ...containerStatuses].flatMap(
      ({ state }) => state?.waiting?.message ?? [],
    );
    // The cause of a pod that has started may quote the output of its program.
    return phase === 'Pending' ? [cause, ...waiting] : waiting;
  }
  if (culprit !== undefined || object.kind === 'Node') return [];
  // The cause has only the start of a long message.
  const health = conditionsIn((object as { status?: unknown }).status).find(
    ({ type, status }) => type === 'Healthy' && status === 'False',
  );
  return [cause, health?.message ?? ''];
}

/** Drops the proxy's name from a server's own answer, which shows that the proxy has worked. */
function blamesIn(text: string): string {
  return text.replaceAll(/\(through the proxy \S+\) (?!cannot be reached)/g, '');
}

/** With `node`, only that node's probes count; otherwise those of all trusted nodes. */
function countsFor(probe: ProxyProbe, node: string | undefined): boolean {
  return node === undefined ? probe.isTrusted : probe.node === node;
}

function faultBlamedBy(
  text: string,
  faults: readonly ProxyFault[],
  node: string | undefined,
): ProxyFault | undefined {
  const named = [...text.matchAll(/proxy (\S+:\d+)/g)].map(([, name]) => name);
  return faults.find(
    (fault) => countsFor(fault, node) && (named.includes(fault.proxy) || RUNTIME_WORDS.test(text)),
  );
}

/** One sentence for each proxy and reason, with the nodes that observe it. */
function describeFaults(faults: readonly ProxyFault[]): string {
  const groups = Map.groupBy(faults, ({ proxy, reason }) => `${proxy} ${reason}`);
  const sentences = [...groups.values()].map((group) => {
    const nodes = [...new Set(group.map(({ node }) => node))];
    return `${listOf(nodes)} cannot reach servers outside the cluster: ${group[0]?.message}`;
  });
  return sentences.slice(0, 3).join('. ');
}

function remediesOf({ reason }: ProxyFault, node?: string): Remedy[] {
  const where = node === undefined ? 'On the nodes' : `On ${node}`;
  return [
    { text: `${where}, ${PROXY_REMEDIES[reason]}. Then try again there`, command: 'skein doctor' },
    { text: 'Running pods go on, and Skein repeats what has failed once the proxy works' },
  ];
}
