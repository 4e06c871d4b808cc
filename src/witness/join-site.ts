/**
 * Joins this witness to one cluster (a "site"): the witness dials the cluster, or a member dials
 * the witness.
 */

import { mkdir } from 'node:fs/promises';
import { dirname } from 'node:path';
import { OUR_LEVELS } from '../consensus/versions.ts';
import { hasCode, messageOf, SkeinError } from '../lib/errors.ts';
import { removeTree } from '../lib/linux/remove-tree.ts';
import { syncDirectory } from '../lib/private-file.ts';
import { VERSION } from '../lib/version.ts';
import { parseWitnessGrant, type WitnessRequest } from '../membership/witness-protocol.ts';
import { awaitInvitation, requestJoin } from '../mesh/join.ts';
import type { JoinToken } from '../mesh/join-token.ts';
import { createMesh, type MeshComponents, type MeshNode } from '../mesh/mesh.ts';
import type { HttpsPorts, HttpsUse } from './https-ports.ts';
import { meshOptionsOf, SavedSite, type SiteSettings } from './site-file.ts';

export type JoinOptions = {
  readonly directory: string;
  readonly token: JoinToken;
  readonly settings: SiteSettings;
  readonly signal: AbortSignal;
  /** Called once the witness listens. A member may dial it from then on. */
  readonly onListening: (own: { peer: string; addresses: readonly string[] }) => void;
  /** No member can be dialled: only `skein witness add` completes the join. */
  readonly onUnreachable: (why: string) => void;
};

const DIAL_DEADLINE_MS = 10_000;
const EXCHANGE_DEADLINE_MS = 30_000;
const INVITATION_MINUTES = 30;

/**
 * Joins, and writes `site.json`. After a failure, such as the cluster's refusal, the site's
 * directory is deleted.
 */
export async function joinSite(
  components: MeshComponents & { readonly httpsPorts: Pick<HttpsPorts, 'use'> },
  options: JoinOptions,
): Promise<SavedSite> {
  const { directory, token, settings } = options;
  let mesh: MeshNode | undefined;
  let https: HttpsUse | undefined;
  try {
    await mkdir(directory, { recursive: true, mode: 0o700 });
    const sites = dirname(directory);
    for (const parent of [sites, dirname(sites)]) await syncDirectory(parent);
    mesh = await createMesh(components, meshOptionsOf(directory, settings));
    https = await components.httpsPorts.use(mesh, settings);
    const grant = parseWitnessGrant(await obtainGrant(components, mesh, options));
    const own = { peer: mesh.self, tokenId: token.id, settings, starts: 0, settled: false };
    const saved = new SavedSite(directory, { ...grant, ...own });
    await saved.save();
    await mesh.stop();
    return saved;
  } catch (error) {
    await mesh?.stop();
    await removeTree(directory);
    throw error;
  } finally {
    https?.release();
  }
}

async function obtainGrant(
  { clock }: MeshComponents,
  mesh: MeshNode,
  { token, settings, onListening, onUnreachable, ...options }: JoinOptions,
): Promise<unknown> {
  const addresses = mesh.addresses();
  const request: WitnessRequest = {
    role: 'witness',
    node: settings.nodeName,
    addresses,
    version: VERSION,
    levels: OUR_LEVELS,
  };
  const over = new AbortController();
  const signal = AbortSignal.any([options.signal, over.signal]);
  const { promise: late, reject } = Promise.withResolvers<never>();
  const timer = clock.after(INVITATION_MINUTES * 60_000, () => {
    const text = `no member ran \`skein witness add\` within ${INVITATION_MINUTES} minutes; join again`;
    reject(new SkeinError('deadline-exceeded', text));
  });
  const within = (deadlineMs: number) => ({ clock, signal, deadlineMs });
  const invited = awaitInvitation(mesh, token, request, within(EXCHANGE_DEADLINE_MS));
  onListening({ peer: mesh.self, addresses });
  const dialled = requestJoin(mesh, token, request, within(DIAL_DEADLINE_MS)).catch(
    (error: unknown) => {
      if (signal.aborted || !hasCode(error, 'peer-unreachable', 'deadline-exceeded')) throw error;
      onUnreachable(messageOf(error));
      return invited;
    },
  );
  try {
    return await Promise.race([dialled, invited, late]);
  } finally {
    timer.cancel();
    over.abort(new SkeinError('aborted', 'the join is over'));
    await Promise.allSettled([dialled, invited]);
  }
}
