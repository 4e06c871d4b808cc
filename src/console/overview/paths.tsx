/** How each node reaches the others, for the mesh and for pods. Nodes measure it while it is shown. */

import type { NodePath, PathsReport } from '../../contracts/paths.ts';
import { useRequest } from '../api/live.ts';
import { Badge } from '../ui/badge.tsx';
import { Loaded } from '../ui/states.tsx';

const REFRESH_MS = 10_000;

export function Paths() {
  const report = useRequest<PathsReport>('/skein/v1/paths', { refreshMs: REFRESH_MS });
  return (
    <Loaded of={report}>
      {({ paths, warnings }) => (
        <>
          {paths.length > 0 && <PathTable paths={paths} />}
          {warnings.map((text) => (
            <p key={text} class="muted">
              {text}
            </p>
          ))}
        </>
      )}
    </Loaded>
  );
}

function PathTable({ paths }: { readonly paths: readonly NodePath[] }) {
  return (
    <table class="plain" aria-label="Paths">
      <thead>
        <tr>
          {['From', 'To', 'Mesh', 'Pods', 'Reason'].map((title) => (
            <th key={title} scope="col">
              {title}
            </th>
          ))}
        </tr>
      </thead>
      <tbody>
        {paths.map((path) => (
          <tr key={`${path.from} ${path.to}`}>
            <th scope="row">{path.from}</th>
            <td>{path.to}</td>
            <Way way={path.mesh} />
            <Way way={path.pods} />
            <td class="muted">
              {path.mesh?.reason && <div>mesh: {path.mesh.reason}</div>}
              {path.pods?.reason && <div>pods: {path.pods.reason}</div>}
            </td>
          </tr>
        ))}
      </tbody>
    </table>
  );
}

function Way({ way }: { readonly way: NodePath['mesh' | 'pods'] }) {
  if (way === undefined) return <td>–</td>;
  const { transport, via, endpoint, roundTripMs: ms } = way;
  return (
    <td title={endpoint}>
      {transport === 'none' ? <Badge tone="error">none</Badge> : transport}
      {via !== undefined && ` via ${via}`}
      {'seenAs' in way && ` (NAT as ${way.seenAs})`}{' '}
      {ms !== undefined && <span class="muted">{ms.toFixed(ms < 10 ? 1 : 0)} ms</span>}
    </td>
  );
}
