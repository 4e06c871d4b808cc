/** The TCP ports of a pod or Service, as links through the API's proxy. */

import type { Pod, Service } from '../../resources/generated/kinds.ts';
import { useCan } from '../api/access.ts';
import { messageOf } from '../api/errors.ts';
import { openPort } from '../session/index.ts';
import { Button } from '../ui/button.tsx';
import { Command } from '../ui/command.tsx';
import { site } from '../ui/routes.ts';
import { Empty } from '../ui/states.tsx';
import { toast } from '../ui/toast.tsx';

type Port = {
  readonly port: number;
  readonly name?: string | undefined;
  readonly protocol?: string | undefined;
};

export function Ports({ object: { metadata, spec } }: { readonly object: Pod | Service }) {
  const { namespace = '', name } = metadata;
  const isPod = 'containers' in spec;
  const resource = isPod ? 'pods' : 'services';
  const mayOpen = useCan(
    'get',
    { apiVersion: 'v1', kind: isPod ? 'Pod' : 'Service', namespace, name },
    'proxy',
  );
  const all: readonly Port[] = isPod
    ? spec.containers.flatMap(({ ports = [] }) =>
        ports.map((one) => ({ ...one, port: one.containerPort })),
      )
    : (spec.ports ?? []);
  const ports = all.filter(({ protocol = 'TCP' }) => protocol === 'TCP');
  if (ports.length === 0) return <Empty title="No TCP port is declared" />;
  const open = (port: number, scheme: 'http' | 'https') =>
    openPort({ resource, namespace, name, port, scheme }).catch((error: unknown) =>
      toast(messageOf(error), 'error'),
    );
  return (
    <div class="stack">
      {ports.map(({ port, name: label }) => (
        <div class="card stack" key={`${port} ${label}`}>
          <div class="row">
            <strong>{port}</strong>
            <span class="muted">{label}</span>
            {/* Hidden in a site's console: a hub does not serve the pages of a site's pods. */}
            {mayOpen &&
              site === undefined &&
              (['http', 'https'] as const).map((scheme) => (
                <Button key={scheme} icon="external" onClick={() => open(port, scheme)}>
                  Open {port} by {scheme.toUpperCase()}
                </Button>
              ))}
          </div>
          <Command text={`kubectl port-forward -n ${namespace} ${resource}/${name} :${port}`} />
        </div>
      ))}
    </div>
  );
}
