/** The answer of `why` for one object: the cause, the evidence, the remedies. */

import type { Evidence, Explanation, ObjectRef } from '../../contracts/diagnostics.ts';
import { objectPath } from '../api/discovery.ts';
import { hasCode } from '../api/errors.ts';
import { useRequest } from '../api/live.ts';
import { Age } from '../ui/age.tsx';
import { ObjectLink } from '../ui/object-link.tsx';
import { Loaded } from '../ui/states.tsx';
import { Cause } from './cause.tsx';
import { Remedies } from './remedies.tsx';
import './overview.css';

/**
 * An explanation depends on many objects and on the time, so it cannot be watched and is polled.
 */
export const REFRESH_MS = 3000;

export function WhyPanel({ subject }: { readonly subject: ObjectRef }) {
  const why = useRequest<Explanation>(objectPath(subject, 'why'), { refreshMs: REFRESH_MS });
  // A 404 means that the object is gone, or belongs to an aggregated API, which has no `why`.
  if (hasCode(why.error, 404)) return null;
  // Show no banner for kinds that report no problems at all, such as ConfigMaps.
  if (why.data?.reason === 'NoProblemReported' && why.data.evidence.length === 0) return null;
  return (
    <section class={`card why ${why.data?.severity ?? ''}`} aria-label="Why">
      <Loaded of={why}>{(explanation) => <Explained explanation={explanation} />}</Loaded>
    </section>
  );
}

/** The evidence is folded away while nothing is wrong. */
export function Explained({ explanation }: { readonly explanation: Explanation }) {
  const { severity, reason, cause, evidence, remedies } = explanation;
  return (
    <div class="finding">
      <Cause severity={severity} reason={reason} cause={cause} />
      {evidence.length > 0 && (
        <details open={severity !== 'ok'}>
          <summary>Evidence</summary>
          <ul class="evidence">{evidence.map(evidenceItem)}</ul>
        </details>
      )}
      <Remedies remedies={remedies} />
    </div>
  );
}

function evidenceItem({ text, time, object }: Evidence, index: number) {
  return (
    <li key={index}>
      {text} {object && <ObjectLink to={object} withKind />}{' '}
      {time && (
        <span class="muted">
          <Age time={time} /> ago
        </span>
      )}
    </li>
  );
}
