/** Stores what a site reports in its Site, within the limits of size and rate. */

import { ApiError } from '../../../../../client/errors.ts';
import { SkeinError } from '../../../../../lib/errors.ts';
import {
  type Push,
  type PushAnswer,
  printable,
  REPORT_BYTES_MAX,
  type Refusal,
  readPush,
  refusal,
} from '../wire/protocol.ts';
import type { SiteTable } from './site-table.ts';

/** A refused report leaves the last good one in place, and its reason in the status. */
export async function storeReport(table: SiteTable, site: string, push: Push): Promise<PushAnswer> {
  const { name } = push;
  const peer = table.peer(site);
  const session = peer?.session;
  const afterMs = peer?.throttleMs('reports') ?? 0;
  if (afterMs > 0) return { kind: 'later', afterMs };
  const section = table.sections.get(name);
  if (section === undefined) return refusal('UnknownSection', 'the hub does not know it');
  const refuse = async (answer: Refusal): Promise<Refusal> => {
    await table.write(site, (status) => ({
      ...status,
      // Clear the digest. If the site goes back to the last good value, that value is then sent
      // again, which ends the refusal.
      digests: { ...status.digests, [name]: '' },
      refusedReports: { ...status.refusedReports, [name]: answer.message },
    }));
    return answer;
  };
  return table.locked(site, async () => {
    if (session === undefined || session !== peer?.session) {
      throw new SkeinError('not-admitted', 'the connection has been replaced');
    }
    const read = readPush(push, section.schema, REPORT_BYTES_MAX);
    if (read.kind === 'refused') return refuse(read);
    try {
      await table.write(site, ({ refusedReports = {}, ...status }) => {
        const { [name]: _, ...others } = refusedReports;
        return {
          ...status,
          [name]: read.value,
          digests: { ...status.digests, [name]: read.digest },
          ...(Object.keys(others).length > 0 && { refusedReports: others }),
        };
      });
      return { kind: 'stored' };
    } catch (error) {
      if (!(error instanceof ApiError && error.reason === 'Invalid')) throw error;
      return refuse(refusal('Malformed', printable(error.message)));
    }
  });
}
