/** HelmCharts as a source of the engine's world, with the real helm. */

import type { Test } from 'tap';
import type { Writer } from '../../agents/common/manifests/object-api.ts';
import { kubeconfigText } from '../../src/api/auth/kubeconfig.ts';
import { LiveKinds } from '../../src/api/custom/live-kinds.ts';
import { createLocalClient } from '../../src/client/local-client.ts';
import { objectApiPort } from '../../src/extension/object-api-port.ts';
import { createChartsController } from '../../src/features/charts/cluster/charts-controller.ts';
import { HELM_CHART_CONFIGS, HELM_CHARTS } from '../../src/features/charts/kinds/helm-chart.ts';
import { silentLogger as logger } from '../../src/lib/logger.ts';
import { findCondition, isConditionTrue } from '../../src/resources/common/conditions.ts';
import { CONFIRM_REMOVAL } from '../../src/resources/common/removal.ts';
import { allKinds } from '../../src/resources/registry.ts';
import { type Harness, startServer } from '../api/http/harness.ts';
import { archiveOf, helmChart } from '../features/charts/cluster/objects.ts';
import { putDefaultPolicy } from '../support/default-policy.ts';
import { type Driver, startWorld } from './sources.ts';

export type ChartDriver = Omit<Driver, 'put'> & {
  /** Helm renders `template`, and takes `text` as it is. */
  put(text: string, template?: string): Promise<void>;
  remove(): Promise<unknown>;
};

const KIND = HELM_CHARTS.name;

/** The world, with an API server for helm and with the controller of charts. */
export async function startChartWorld(t: Test, program: string) {
  const world = await startWorld(t);
  const { cluster } = world;
  const { store, clock, random } = cluster;
  const server = await startServer(t, { beside: { store } as Harness });
  const { verbs, authorizer } = server;
  const client = createLocalClient(
    { clock, logger, random, store, verbs, authorizer, kinds: allKinds },
    { user: 'admin', groups: ['system:masters'] },
  );
  t.teardown(() => client.stop());
  await putDefaultPolicy(store);
  const kinds = new LiveKinds({ store, builtIn: allKinds, logger });
  const authorityPem = server.authority.certificatePem;
  const controller = createChartsController(
    { client, clock, logger, random },
    {
      nodeName: 'n1',
      chartsDir: '/none',
      program,
      apiUrl: server.url,
      kubeconfig: (token) =>
        kubeconfigText({ server: server.url, authorityPem, credentials: { token } }),
      objectApiAs: (writer: Writer) =>
        objectApiPort({ verbs, kinds, store }, { ...writer, authorizer }),
    },
  );
  cluster.spawn('charts', controller, cluster.term);
  await world.until(() =>
    [KIND, HELM_CHART_CONFIGS.name].every((name) =>
      isConditionTrue(client.definitionOutlines().get({ name }) ?? {}, 'Established'),
    ),
  );

  function chart(name: string, settings: object = {}): ChartDriver {
    const key = { namespace: 'kube-system', name };
    const get = () => client.informer(KIND).get(key);
    const patch = (body: object) => client.patch(KIND, key, { type: 'merge', body });
    const healthy = () => findCondition(get() ?? {}, 'Healthy');
    let generation: number | undefined;
    return {
      title: `the HelmChart kube-system/${name}`,
      mark: { 'meta.helm.sh/release-name': name, 'meta.helm.sh/release-namespace': 'shop' },
      async put(text, template) {
        // A file of its own, since JSON has braces that a template would take for actions.
        const files = {
          objects: text,
          'templates/all.yaml': '{{ .Files.Get "objects" }}',
          ...(template && { 'templates/more.yaml': template }),
        };
        const chartContent = (await archiveOf(files)).toString('base64');
        const spec = { chartContent, targetNamespace: 'shop', ...settings };
        const written = await (get()
          ? patch({ spec })
          : client.create(KIND, helmChart(`kube-system/${name}`, spec)));
        generation = Number(written.metadata.generation);
      },
      outcome() {
        const { status, reason, message = '', observedGeneration } = healthy() ?? {};
        if (observedGeneration !== generation || status === 'Unknown') return;
        if (status === 'True') return { state: 'done', message };
        const isAtWork = ['Running', 'RollingBack'].includes(get()?.status?.attempt?.phase ?? '');
        return isAtWork
          ? undefined
          : { state: reason === 'RemovalHeld' ? 'held' : 'failed', message };
      },
      warnings: () => healthy()?.message ?? '',
      confirm: (token) => patch({ metadata: { annotations: { [CONFIRM_REMOVAL]: token } } }),
      remove: () => client.delete(KIND, key),
    };
  }
  return { ...world, chart };
}
