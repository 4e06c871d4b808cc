/** Fetches the schemas of kinds from /openapi/v3. */

import { kindOf } from '../../api/discovery.ts';
import { request } from '../../api/request.ts';
import type { KindRef } from '../../api/types.ts';
import { KindSchema, type Schemas } from './schema.ts';

/** How long a schema is cached. A CRD may change while the console is open. */
const DOCUMENT_AGE_MS_MAX = 60_000;

const documents = new Map<string, Promise<Schemas>>();

/**
 * Never rejects. Without a schema the editor offers no help, but the dry run still finds every
 * error.
 */
export async function loadSchema(of: KindRef): Promise<KindSchema> {
  const kind = kindOf(of);
  if (kind === undefined) return new KindSchema({}, of);
  const path = `/openapi/v3/${kind.group === '' ? 'api' : 'apis'}/${kind.apiVersion}`;
  let schemas = documents.get(path);
  if (schemas === undefined) {
    schemas = request<{ components?: { schemas?: Schemas } }>(path).then(
      ({ components }) => components?.schemas ?? {},
      () => ({}),
    );
    documents.set(path, schemas);
    setTimeout(() => documents.delete(path), DOCUMENT_AGE_MS_MAX);
  }
  return new KindSchema(await schemas, of);
}
