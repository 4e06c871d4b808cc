/** The rules of an Ingress: for each host and path, its backend and its certificate. */

import type { Ingress, IngressBackend } from '../../../resources/generated/kinds.ts';
import { ObjectLink } from '../../ui/object-link.tsx';
import { Card, PlainTable } from '../common/card.tsx';

const COLUMNS = ['Host', 'Path', 'Match', 'Backend', 'TLS'];

export function IngressRules({ ingress: { metadata, spec } }: { readonly ingress: Ingress }) {
  const { rules = [], tls = [], defaultBackend } = spec ?? {};
  const linkTo = (kind: string, name: string) => (
    <ObjectLink to={{ apiVersion: 'v1', kind, namespace: metadata.namespace ?? '', name }} />
  );
  const backendOf = ({ service, resource }: IngressBackend) =>
    service ? (
      <>
        {linkTo('Service', service.name)}:{service.port?.number ?? service.port?.name}
      </>
    ) : (
      `${resource?.kind} ${resource?.name}`
    );
  const certificateOf = (host = '') => {
    const wildcard = host.replace(/^[^.]*/, '*');
    const entry = tls.find(
      ({ hosts = [host] }) => hosts.includes(host) || hosts.includes(wildcard),
    );
    if (entry === undefined) return <span class="muted">None</span>;
    return entry.secretName ? linkTo('Secret', entry.secretName) : 'The default certificate';
  };
  const rows = rules.flatMap(({ host, http }) =>
    (http?.paths ?? []).map(({ path = '/', pathType, backend }) => [
      ...[host ?? 'Any', path, pathType],
      backendOf(backend),
      certificateOf(host),
    ]),
  );
  if (defaultBackend)
    rows.push(['Any', 'Any other', '', backendOf(defaultBackend), certificateOf()]);
  return (
    <Card title="Rules">
      <PlainTable label="Rules" columns={COLUMNS} rows={rows} />
    </Card>
  );
}
