/** Explains the servers that extend the API: aggregated APIs and admission webhooks. */

import type { KindMap } from '../../../client/types.ts';
import { findCondition } from '../../../resources/common/conditions.ts';
import { kubectl } from '../common/commands.ts';
import {
  conditionEvidence,
  diagnose,
  type Finding,
  fine,
  isFault,
  isNew,
  reasonOf,
  unknown,
} from '../common/diagnosis.ts';
import type { Explainer } from '../common/explainer.ts';
import { refOf, titleOf } from '../common/refs.ts';
import { evaluateBackend, isBackendHidden } from '../network/backend.ts';

type Webhooks = KindMap['ValidatingWebhookConfiguration' | 'MutatingWebhookConfiguration'];

const HTTPS = 443;

export const apiServiceExplainer: Explainer<KindMap['APIService']> = {
  mayHaveProblem: ({ status }) => (status?.conditions ?? []).some((one) => one.status === 'False'),
  *explain(api, world) {
    const available = findCondition(api, 'Available');
    if (available?.status === 'True')
      return diagnose(api, fine('Available', `${titleOf(api)} reports no failure`));
    if (available?.status !== 'False')
      return diagnose(api, unknown('NotObserved', `${titleOf(api)} has not been checked yet`));
    const effect = `${titleOf(api)} is unavailable`;
    const { namespace = '', name, port = HTTPS } = api.spec?.service ?? {};
    const backend = name
      ? yield* evaluateBackend({ namespace, name, port }, effect, world)
      : undefined;
    const finding = (backend && isFault(backend) ? backend : undefined) ?? {
      severity: isNew(world, api) ? 'ok' : 'error',
      reason: reasonOf(available),
      cause: `${effect}: ${available.message}`,
    };
    const removal = {
      text: 'If its server was uninstalled, delete the APIService. Until you do, API discovery fails and namespaces cannot be deleted',
      command: kubectl('delete', refOf(api)),
    };
    const evidence = [conditionEvidence(available), ...(finding.evidence ?? [])];
    return diagnose(api, {
      ...finding,
      evidence,
      remedies: [...(finding.remedies ?? []), removal],
    });
  },
};

export const webhookExplainer: Explainer<Webhooks> = {
  mayHaveProblem: () => true,
  *explain(configuration, world) {
    const isIgnored = ({ failurePolicy }: { failurePolicy?: string | undefined }) =>
      failurePolicy === 'Ignore';
    const webhooks = [...(configuration.webhooks ?? [])];
    let unsettled: Finding | undefined;
    for (const webhook of webhooks.sort((a, b) => Number(isIgnored(a)) - Number(isIgnored(b)))) {
      const { service } = webhook.clientConfig;
      if (!service) continue;
      if (isBackendHidden(service, world))
        unsettled = unknown(
          'BackendHidden',
          `You may not read the pods of webhook ${webhook.name}`,
        );
      const outcome = isIgnored(webhook) ? 'is skipped' : 'refuses every request that it matches';
      const effect = `Webhook ${webhook.name} ${outcome}`;
      const finding = yield* evaluateBackend(
        { ...service, port: service.port ?? HTTPS },
        effect,
        world,
      );
      if (finding && !isFault(finding)) unsettled ??= finding;
      if (!finding || !isFault(finding)) continue;
      const removal = {
        text: "If the webhook's server was uninstalled, delete the configuration. None of its webhooks checks requests after that",
        command: kubectl('delete', refOf(configuration)),
      };
      return diagnose(configuration, {
        ...finding,
        severity: isIgnored(webhook) ? 'warning' : 'critical',
        remedies: [...(finding.remedies ?? []), removal],
      });
    }
    const remote = webhooks.find(({ clientConfig }) => !clientConfig.service);
    if (remote) {
      const cause = `Webhook ${remote.name} has a URL instead of a Service, and skein why does not call it to see whether it works`;
      return diagnose(configuration, unknown('NotProbed', cause));
    }
    const cause = `No webhook of ${titleOf(configuration)} has a failing Service; skein why does not call the webhooks themselves`;
    return diagnose(configuration, unsettled ?? fine('NoProblemFound', cause));
  },
};
