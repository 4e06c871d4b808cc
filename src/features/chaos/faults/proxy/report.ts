/** What a proxy tells the process that started it. */

import * as v from 'valibot';
import { amount, type Infer, recordOf } from '../../../../lib/schema.ts';
import { SLOTS } from './slots.ts';

/** A proxy writes it as JSON when it listens, and again whenever a counter rises. */
export type ProxyReport = Infer<typeof REPORT>;

const REPORT = v.object({
  slot: v.pipe(amount, v.ltValue(SLOTS)),
  // Ports on the loopback address. Their meaning and order depend on the kind of proxy.
  ports: v.array(v.pipe(v.number(), v.integer())),
  counters: recordOf(amount),
});

/**
 * Returns undefined unless `text` is a valid report. Validation matters, because an unprivileged
 * process writes the report and root reads it.
 */
export function parseReport(text: string): ProxyReport | undefined {
  try {
    const report: unknown = JSON.parse(text);
    return v.is(REPORT, report) ? report : undefined;
  } catch {
    return undefined;
  }
}
