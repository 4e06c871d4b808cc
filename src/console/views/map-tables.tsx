/** The map in words: links between objects, and the connections that policies allow. */

import type { Reachability } from '../../contracts/views.ts';
import { Badge } from '../ui/badge.tsx';
import { ObjectLink } from '../ui/object-link.tsx';
import type { Layout } from './map-layout.ts';

type Party = Reachability['parties'][number];

const POLICY = { apiVersion: 'networking.k8s.io/v1', kind: 'NetworkPolicy' };

export function LinksTable({ layout: { boxes } }: { readonly layout: Layout }) {
  return (
    <table class="plain map-table" aria-label="Links">
      <thead>
        <tr>
          <th scope="col">Object</th>
          <th scope="col">State</th>
          <th scope="col">Sends to</th>
        </tr>
      </thead>
      <tbody>
        {[...boxes].map(([key, { ref, detail, problem, links }]) => (
          <tr key={key}>
            <th scope="row">
              <ObjectLink to={ref} withKind />
            </th>
            <td>{problem ? <Badge tone="error">{problem}</Badge> : detail}</td>
            <td>
              {links.map((link) => {
                const target = boxes.get(link.to);
                return (
                  target && (
                    <div key={link.to}>
                      <ObjectLink to={target.ref} withKind />{' '}
                      {link.problem && <Badge tone="error">{link.problem}</Badge>}
                    </div>
                  )
                );
              })}
            </td>
          </tr>
        ))}
      </tbody>
    </table>
  );
}

export function ReachabilityTable(props: {
  readonly of: Reachability;
  readonly namespace: string;
}) {
  const { of, namespace } = props;
  const cell = (index: number, own: 'from' | 'to', policies: readonly string[]) => {
    const peers = of.allowed
      .filter((connection) => connection[own] === index)
      .map(({ from, to, ports }) => ({ party: of.parties[own === 'to' ? from : to], ports }));
    const isOpen =
      peers.length === of.parties.length - 1 && peers.every(({ ports }) => ports === 'all');
    return (
      <td>
        {peers.length === 0 && 'None'}
        {isOpen && 'All, on any port'}
        {(isOpen ? [] : peers).map(({ party, ports }, at) => (
          <div key={at}>
            {nameOf(party, namespace)}
            {ports !== 'all' && <span class="mono"> {ports.join(', ')}</span>}
          </div>
        ))}
        {policies.map((name) => (
          <div key={name}>
            <ObjectLink to={{ ...POLICY, namespace, name }} withKind />
          </div>
        ))}
      </td>
    );
  };
  return (
    <table class="plain map-table" aria-label="Allowed connections">
      <thead>
        <tr>
          <th scope="col">Workload</th>
          <th scope="col">May be reached from</th>
          <th scope="col">May reach</th>
        </tr>
      </thead>
      <tbody>
        {of.parties.map(
          ({ workload, ingressPolicies, egressPolicies }, index) =>
            workload?.namespace === namespace && (
              <tr key={index}>
                <th scope="row">
                  <ObjectLink to={workload} withKind />
                </th>
                {cell(index, 'to', ingressPolicies)}
                {cell(index, 'from', egressPolicies)}
              </tr>
            ),
        )}
      </tbody>
    </table>
  );
}

function nameOf(party: Party | undefined, namespace: string): string {
  const workload = party?.workload;
  if (workload === undefined) return 'the Internet';
  return workload.namespace === namespace
    ? workload.name
    : `${workload.namespace}/${workload.name}`;
}
