/** The nodes with their part in consensus, and on request why the leader leads and how they reach each other. */

import { useState } from 'preact/hooks';
import type { Explanation, Member, Witness } from '../../contracts/diagnostics.ts';
import { useRequest } from '../api/live.ts';
import { Badge } from '../ui/badge.tsx';
import { Button } from '../ui/button.tsx';
import { ObjectLink } from '../ui/object-link.tsx';
import { Loaded } from '../ui/states.tsx';
import { Paths } from './paths.tsx';
import { Explained, REFRESH_MS } from './why-panel.tsx';

type MembersProps = {
  readonly members: readonly Member[];
  readonly witnesses: readonly Witness[] | undefined;
  readonly leader: string | undefined;
};

export function Members({ members, witnesses = [], leader }: MembersProps) {
  const [asksWhy, setAsksWhy] = useState(false);
  const [showsPaths, setShowsPaths] = useState(false);
  const path = asksWhy ? '/skein/v1/leader/why' : undefined;
  const why = useRequest<Explanation>(path, { refreshMs: REFRESH_MS });
  const hasZones = members.some(({ zone }) => zone !== undefined);
  return (
    <section class="card stack members" aria-label="Nodes">
      <div class="row">
        <h2>Nodes</h2>
        <Button variant="quiet" aria-expanded={asksWhy} onClick={() => setAsksWhy(!asksWhy)}>
          {leader === undefined ? 'Why no leader?' : 'Why this leader?'}
        </Button>
      </div>
      {asksWhy && <Loaded of={why}>{(answer) => <Explained explanation={answer} />}</Loaded>}
      <table class="plain">
        <thead>
          <tr>
            <th scope="col">Name</th>
            <th scope="col">Role</th>
            <th scope="col">State</th>
            <th scope="col" title="Committed entries that its log lacks">
              Lag
            </th>
            {hasZones && <th scope="col">Zone</th>}
            <th scope="col">Version</th>
          </tr>
        </thead>
        <tbody>
          {members.map((member) => (
            <tr key={member.node}>
              <th scope="row">
                <ObjectLink to={{ apiVersion: 'v1', kind: 'Node', name: member.node }} />
              </th>
              <td>{member.node === leader ? <strong>leader</strong> : member.role}</td>
              <td>
                <State member={member} />
              </td>
              <td>{member.lag?.toLocaleString() ?? '–'}</td>
              {hasZones && <td>{member.zone ?? '–'}</td>}
              <td class="muted">{member.version ?? '–'}</td>
            </tr>
          ))}
          {witnesses.map(({ node, voter, connected, version }) => (
            <tr key={node}>
              <th scope="row">{node}</th>
              <td>{voter ? 'witness' : 'witness (no vote)'}</td>
              <td>
                <Badge tone={connected ? 'ok' : 'error'}>
                  {connected ? 'Connected' : 'Unreachable'}
                </Badge>
              </td>
              <td>–</td>
              {hasZones && <td>–</td>}
              <td class="muted">{version ?? '–'}</td>
            </tr>
          ))}
        </tbody>
      </table>
      {members.length > 1 && (
        <div class="row">
          <Button
            variant="quiet"
            aria-expanded={showsPaths}
            onClick={() => setShowsPaths(!showsPaths)}
          >
            Paths between nodes
          </Button>
        </div>
      )}
      {showsPaths && <Paths />}
    </section>
  );
}

/**
 * The state of a member. Without a quorum a lost node stays Ready in the store, so a lost
 * connection takes precedence.
 */
function State({ member }: { readonly member: Member }) {
  const { connected, ready, pressure, unschedulable } = member;
  const state = !connected ? 'Unreachable' : ready === 'True' ? 'Ready' : 'NotReady';
  return (
    <div class="row">
      <Badge tone={state === 'Ready' ? 'ok' : 'error'}>{state}</Badge>
      {pressure.map((condition) => (
        <Badge key={condition} tone="warning">
          {condition}
        </Badge>
      ))}
      {unschedulable && <Badge tone="neutral">Cordoned</Badge>}
    </div>
  );
}
