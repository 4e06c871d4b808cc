/** The first line of a finding: its reason as a badge, and its cause. */

import type { Explanation } from '../../contracts/diagnostics.ts';
import { Badge } from '../ui/badge.tsx';

/** The longest bold headline: about one line. */
const HEADLINE_LENGTH_MAX = 110;

/**
 * A cause's text starts with the effect and goes on to the root causes, which may quote a program's
 * output. Only its first clause is bold.
 */
export function Cause(props: Pick<Explanation, 'severity' | 'reason' | 'cause'>) {
  const { severity, reason, cause } = props;
  const clause = /^.*?(?=[:;.] |$)/s.exec(cause)?.[0] ?? cause;
  const headline =
    clause.length <= HEADLINE_LENGTH_MAX
      ? clause
      : clause.slice(0, Math.max(0, clause.lastIndexOf(' ', HEADLINE_LENGTH_MAX)));
  return (
    <span class="why-cause">
      <Badge tone={severity === 'unknown' ? 'neutral' : severity}>{reason}</Badge>
      <span class="cause">
        <strong>{headline}</strong>
        {cause.slice(headline.length)}
      </span>
    </span>
  );
}
