/** The problems of the overview, the most urgent first. Each is one line that opens to its remedies. */

import { useState } from 'preact/hooks';
import type { Down, Problem, Unobserved } from '../../contracts/diagnostics.ts';
import { Button } from '../ui/button.tsx';
import { Icon } from '../ui/icon.tsx';
import { ObjectLink } from '../ui/object-link.tsx';
import { Cause } from './cause.tsx';
import { Remedies } from './remedies.tsx';

/** More would push the nodes off the first screen. */
const SHOWN_AT_FIRST = 5;
const AFFECTED_SHOWN = 3;

/** `count` is the total number of problems, which may be more than the node sent in `problems`. */
export function Problems(props: {
  readonly problems: readonly Problem[];
  readonly count: number;
  readonly unobserved: Unobserved | undefined;
  readonly isComplete: boolean | undefined;
}) {
  const { problems, count, unobserved, isComplete } = props;
  const readable = isComplete ? '' : ' with the objects that you may read';
  const withoutProblems = unobserved?.missedCount ? 'Unknown' : 'No problems';
  const [showsAll, setShowsAll] = useState(false);
  const shown = showsAll ? problems : problems.slice(0, SHOWN_AT_FIRST);
  return (
    <section class="card stack" aria-label="Problems">
      <h2 aria-live="polite">
        {count === 0 ? withoutProblems : count === 1 ? '1 problem' : `${count} problems`}
      </h2>
      {count === 0 ? (
        <p class="muted">
          Nothing is wrong{unobserved ? ' with the objects that could be observed' : readable}.
        </p>
      ) : (
        <ol class="problems">{shown.map(problemItem)}</ol>
      )}
      {problems.length > SHOWN_AT_FIRST && (
        <div class="row">
          <Button aria-expanded={showsAll} onClick={() => setShowsAll(!showsAll)}>
            {showsAll ? 'Show fewer' : `Show ${problems.length - SHOWN_AT_FIRST} more`}
          </Button>
          {showsAll && count > problems.length && (
            <span class="muted">{count - problems.length} less urgent ones are not listed.</span>
          )}
        </div>
      )}
      {unobserved && <UnobservedObjects {...unobserved} />}
    </section>
  );
}

/** The applications that have no ready pod during the outage of a node. */
export function DownApplications({ count, applications }: Down) {
  const asProblem = { severity: 'critical', affected: [], affectedCount: 0 } as const;
  return (
    <section class="card stack" aria-label="Applications that are down">
      <h2 aria-live="polite">
        {count === 1 ? '1 application is' : `${count} applications are`} down
      </h2>
      <ol class="problems">{applications.map((one) => problemItem({ ...one, ...asProblem }))}</ol>
      {count > applications.length && <p class="muted">and {count - applications.length} more</p>}
    </section>
  );
}

function UnobservedObjects({ count, missedCount, objects }: Unobserved) {
  return (
    <details class="finding" open={missedCount > 0}>
      <summary>{count === 1 ? '1 object' : `${count} objects`} could not be observed</summary>
      {objects.map(({ reason, cause }, index) => (
        <Cause key={index} severity="unknown" reason={reason} cause={cause} />
      ))}
      {count > objects.length && <p class="muted">and {count - objects.length} more</p>}
    </details>
  );
}

function problemItem(problem: Problem) {
  const { subject, severity, reason, cause, remedies, affectedCount } = problem;
  const affected = problem.affected.slice(0, AFFECTED_SHOWN);
  // With this key an open problem stays open while others come and go.
  const key = [
    subject.apiVersion,
    subject.kind,
    subject.namespace,
    subject.name,
    reason,
    problem.part,
  ].join(' ');
  return (
    <li key={key} class={severity}>
      <details>
        <summary>
          <Icon name="right" />
          <Cause severity={severity} reason={reason} cause={cause} />
        </summary>
        <div class="finding">
          <p class="row muted">
            <ObjectLink to={subject} withKind />
            {subject.namespace && <span>in {subject.namespace}</span>}
            {affected.length > 0 && <span>affects</span>}
            {affected.map((one) => (
              <ObjectLink key={`${one.kind} ${one.namespace} ${one.name}`} to={one} withKind />
            ))}
            {affectedCount > affected.length && (
              <span>and {affectedCount - affected.length} more</span>
            )}
          </p>
          <Remedies remedies={remedies} />
        </div>
      </details>
    </li>
  );
}
