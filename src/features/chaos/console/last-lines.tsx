/** The last lines of the containers that ended during a GameDay, for viewers who may read logs. */

import { useCan } from '../../../console/api/access.ts';
import { useRequest } from '../../../console/api/live.ts';
import { Card } from '../../../console/objects/common/card.tsx';
import { printable } from '../../../console/streams/log-buffer.ts';
import { Loaded } from '../../../console/ui/states.tsx';
import type { EndedReport } from '../../../contracts/last-lines.ts';
import type { GameDay, GameDayStatus } from '../kinds/game-day.ts';
import { caveatsOf, endedPath, headingOf } from '../plots/last-lines.ts';
import './chaos.css';

type Props = { readonly gameDay: GameDay; readonly status: GameDayStatus };

/** The request goes to every node, so it is made only once, when the GameDay has finished. */
export function LastLines({ gameDay, status }: Props) {
  const pods = { apiVersion: 'v1', kind: 'Pod', namespace: gameDay.metadata.namespace };
  const isShown = useCan('get', pods, 'log') === true && status.phase === 'Finished';
  const ended = useRequest<EndedReport>(isShown ? endedPath(gameDay) : undefined);
  if (!isShown) return null;
  return (
    <Card title="Last lines">
      <Loaded of={ended}>
        {(report) => (
          <div class="stack">
            {report.quotes.map((quote, index) => (
              <figure key={index} class="last-lines">
                <figcaption>{headingOf(quote, status)}</figcaption>
                {quote.lines.length > 0 && <pre>{quote.lines.map(printable).join('\n')}</pre>}
              </figure>
            ))}
            {report.quotes.length === 0 && <p class="muted">None are kept of that time.</p>}
            {caveatsOf(report).map((text) => (
              <p key={text} class="muted">
                {text}
              </p>
            ))}
          </div>
        )}
      </Loaded>
    </Card>
  );
}
