/** The paths of traffic in one namespace, and the connections that its policies allow. */

import { useMemo } from 'preact/hooks';
import type { Reachability } from '../../contracts/views.ts';
import type { Ingress, Pod, Service } from '../../resources/generated/kinds.ts';
import { kinds } from '../api/discovery.ts';
import { messageOf } from '../api/errors.ts';
import { useList, useRequest } from '../api/live.ts';
import { withQuery } from '../api/refs.ts';
import type { Live } from '../api/types.ts';
import { TextField } from '../ui/fields.tsx';
import { namespace as chosen, useParam } from '../ui/location.ts';
import { Page } from '../ui/page.tsx';
import { Empty, Loaded } from '../ui/states.tsx';
import { MapDrawing } from './map-drawing.tsx';
import { type Layout, layOut } from './map-layout.ts';
import { LinksTable, ReachabilityTable } from './map-tables.tsx';
import { NOT_SUCCEEDED, POD } from './pod-facts.ts';
import { type GatewayRoute, graphOf } from './service-graph.ts';
import './views.css';

const ROUTE_KINDS = ['HTTPRoute', 'GRPCRoute', 'TLSRoute', 'TCPRoute', 'UDPRoute'];
/**
 * Reachability is polled. It also depends on pods, policies and labels in other namespaces, which
 * would be too much to watch.
 */
const VERDICTS_REFRESH_MS = 15_000;

export function MapPage() {
  const namespace = chosen.value || 'default';
  const [filter, setFilter] = useParam('text');
  const pods = useList<Pod>({ ...POD, namespace, fieldSelector: NOT_SUCCEEDED });
  const services = useList<Service>({ apiVersion: 'v1', kind: 'Service', namespace });
  const ingresses = useList<Ingress>({
    apiVersion: 'networking.k8s.io/v1',
    kind: 'Ingress',
    namespace,
  });
  const routes = ROUTE_KINDS.map((kind) => useRoutes(kind, namespace));
  const reachability = useRequest<Reachability>(
    withQuery('/skein/v1/reachability', { namespace }),
    {
      refreshMs: VERDICTS_REFRESH_MS,
    },
  );
  const data = useMemo(() => {
    if (pods.data === undefined || services.data === undefined) return undefined;
    const entries = {
      ingresses: ingresses.data ?? [],
      routes: routes.flatMap(({ data }) => data ?? []),
    };
    return layOut(graphOf({ ...entries, services: services.data, pods: pods.data }), filter);
  }, [filter, ...[pods, services, ingresses, ...routes].map(({ data }) => data)]);
  const unread = [ingresses, ...routes].find(({ data, error }) => error && !data)?.error;
  const hint = chosen.value ? '' : ' The map shows one namespace at a time.';
  return (
    <Page title="Map" subtitle={`Traffic in the namespace ${namespace}.${hint}`}>
      <div class="toolbar">
        <TextField label="Name" type="search" value={filter} onValue={setFilter} />
      </div>
      {unread && <p class="notice warning">Incomplete: {messageOf(unread)}</p>}
      <Loaded of={{ data, error: pods.error ?? services.error, loading: false }}>
        {(layout) => <Sections layout={layout} reachability={reachability} namespace={namespace} />}
      </Loaded>
    </Page>
  );
}

function useRoutes(name: string, namespace: string): Live<GatewayRoute[]> {
  const kind = kinds.value.find(
    ({ group, kind, preferred }) =>
      group === 'gateway.networking.k8s.io' && kind === name && preferred,
  );
  return useList<GatewayRoute>(kind && { apiVersion: kind.apiVersion, kind: name, namespace });
}

function Sections(props: {
  readonly layout: Layout;
  readonly reachability: Live<Reachability>;
  readonly namespace: string;
}) {
  const { layout, reachability, namespace } = props;
  if (layout.rows === 0) return <Empty title="No Ingress, Service or pod to show" icon="map" />;
  return (
    <>
      {layout.truncated && <p class="notice">Not everything fits: filter by name.</p>}
      <div class="card stack">
        <MapDrawing layout={layout} reachability={reachability.data} />
        <p class="muted">
          A cross marks a broken link. A NetworkPolicy guards the workloads with a heavy frame, and
          arrows show which others here may reach them.
        </p>
      </div>
      <section class="card stack">
        <h2>Allowed connections</h2>
        <Loaded of={reachability}>
          {(verdicts) => (
            <>
              {!verdicts.enforced && (
                <p class="notice warning">
                  This holds only if the CNI plugin enforces policies: --network-policy is false.
                </p>
              )}
              {verdicts.truncated && (
                <p class="notice">Some workloads are left out: there are too many.</p>
              )}
              <ReachabilityTable of={verdicts} namespace={namespace} />
            </>
          )}
        </Loaded>
      </section>
      <section class="card stack">
        <h2>Links</h2>
        <LinksTable layout={layout} />
      </section>
    </>
  );
}
