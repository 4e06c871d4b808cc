/**
 * The check `outbound` of `skein doctor`. A running node makes the trials itself, because only the
 * node has the variables of its service and the cluster's objects.
 */

import { callControl, controlSocketPath } from '../../control/client.ts';
import { OUTBOUND_PATH, type OutboundTrials } from '../../control/outbound.ts';
import type { Diagnosis } from '../../host/doctor/doctor.ts';
import { type Finding, warning } from '../../host/doctor/finding.ts';
import { checkRuntimeProxy, evaluateRunningProxy } from '../../host/doctor/proxy-checks.ts';
import { hasCode, messageOf } from '../../lib/errors.ts';
import { runtimeOf } from '../../settings/runtime-settings.ts';
import type { NodeConfig } from '../../settings/settings.ts';
import { accessServers } from '../serving/access-servers.ts';
import { tryOutbound } from './trials.ts';

const DEADLINE_MS = 35_000;

/** Returns no finding if the machine has no proxy and no outside server. Never rejects. */
export async function diagnoseOutbound(config: NodeConfig): Promise<Diagnosis[]> {
  const request = { method: 'POST', path: OUTBOUND_PATH, deadlineMs: DEADLINE_MS } as const;
  const unanswered: Finding[] = [];
  const ofNode = await callControl<OutboundTrials>(
    controlSocketPath(config.dataDir),
    request,
  ).catch((error) => {
    // The check `node` reports a node that does not run.
    if (hasCode(error, 'peer-unreachable')) return undefined;
    const problem = `the servers that objects name were not tried, because the node has failed to do so: ${messageOf(error)}`;
    unanswered.push(warning(problem, 'restart Skein if it still runs an older release'));
    return undefined;
  });
  const { trials, ...report } = ofNode ?? (await tryOutbound(config, await accessServers(config)));
  const findings: Finding[] = [
    ...unanswered,
    ...(ofNode ? evaluateRunningProxy(config, report) : []),
    ...trials.map(({ title, detail, remedy }): Finding => {
      const text = `${title}: ${detail}`;
      return remedy === undefined ? { level: 'ok', detail: text } : warning(text, remedy);
    }),
    ...(await checkRuntimeProxy(runtimeOf(config), report)),
  ];
  return findings.map((finding) => ({ check: 'outbound', ...finding }));
}
