/** All conformance cases, as batches that are applied one after another. */

import { ATTACHMENT_CASES } from './attachment-cases.ts';
import { BACKEND_CASES } from './backend-cases.ts';
import { BACKEND_TLS_CASES } from './backend-tls-cases.ts';
import type { Cases, Round } from './case.ts';
import { CLIENT_CERTIFICATE_CASES } from './client-certificate-cases.ts';
import { CORS_CASES } from './cors-cases.ts';
import { FILTER_CASES } from './filter-cases.ts';
import { GATEWAY_CASES } from './gateway-cases.ts';
import { LISTENER_SET_CASES } from './listener-set-cases.ts';
import { MATCH_CASES } from './match-cases.ts';
import { REDIRECT_CASES } from './redirect-cases.ts';
import { STREAM_CASES } from './stream-cases.ts';
import { TLS_CASES } from './tls-cases.ts';

/** A round of one case, with its placeholders filled in. */
export type Step = Required<Round> & { readonly name: string; readonly id: string };
/** An address that only a Gateway which asks for it gets, and that of the echo pod in HOME. */
type Addresses = { readonly STATIC_ADDRESS: string; readonly POD_ADDRESS: string };

/** The lab's pool has 31 addresses, and `main` has one. */
const GATEWAYS_PER_WAVE_MAX = 30;

export const CASES: Cases = {
  ...GATEWAY_CASES,
  ...LISTENER_SET_CASES,
  ...ATTACHMENT_CASES,
  ...BACKEND_CASES,
  ...MATCH_CASES,
  ...REDIRECT_CASES,
  ...FILTER_CASES,
  ...CORS_CASES,
  ...TLS_CASES,
  ...BACKEND_TLS_CASES,
  ...CLIENT_CERTIFICATE_CASES,
  ...STREAM_CASES,
};

/** The cases of a wave exist at the same time. Those of several rounds share the first waves. */
export const WAVES: readonly Cases[] = inWaves(CASES);

/** The nth batch holds the nth round of every case that has one. */
export function batchesOf(cases: Cases, addresses: Addresses): Step[][] {
  const batches: Step[][] = [];
  for (const [name, rounds] of Object.entries(cases)) {
    const id = name.toLowerCase();
    for (const [index, round] of [rounds].flat().entries()) {
      const text = JSON.stringify(round)
        .replaceAll('@', id)
        .replace(/STATIC_ADDRESS|POD_ADDRESS/g, (key) => addresses[key as keyof Addresses]);
      batches[index] ??= [];
      batches[index].push({ name, id, objects: [], removed: [], probes: [], ...JSON.parse(text) });
    }
  }
  return batches;
}

function inWaves(cases: Cases): Cases[] {
  const all = Object.entries(cases).map(([name, rounds]) => ({ name, rounds: [rounds].flat() }));
  const waves: Record<string, readonly Round[]>[] = [];
  let room = 0;
  for (const { name, rounds } of all.toSorted((a, b) => b.rounds.length - a.rounds.length)) {
    const objects = rounds.flatMap((round) => round.objects ?? []);
    const gateways = objects.filter(({ kind }) => kind === 'Gateway');
    const { size } = new Set(gateways.map(({ metadata }) => metadata.name));
    if (size > room) {
      waves.push({});
      room = GATEWAYS_PER_WAVE_MAX;
    }
    room -= size;
    Object.assign(waves.at(-1) ?? {}, { [name]: rounds });
  }
  return waves;
}
