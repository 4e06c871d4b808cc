/** Finds requests and limits with a wrong unit: `memory: 128m`, `memory: 512`, `cpu: 500`. */

import type { Steps } from '../../../lib/event-loop/time-budget.ts';
import { milliOf, quantityOf } from '../../../resources/common/quantity.ts';
import type { Container, PodSpec } from '../../../resources/generated/kinds.ts';
import type { World } from '../common/explainer.ts';

export type Resource = 'cpu' | keyof typeof BYTES_MIN;

export type Typo = {
  /** `container web has the memory limit 128m, which is 0.128 bytes (did you mean 128Mi?)` */
  readonly text: string;
  /** `Write 128Mi`. */
  readonly advice: string;
  /** A strategic merge patch of the pod spec that corrects all such amounts of the resource. */
  readonly patch: object;
};

type Slip = { readonly is: string; readonly meant: string };
type Reader = (written: string) => Slip | undefined;

const MIB = 2 ** 20;
/** The runtime starts no container with less memory; with less disk space it cannot even log. */
const BYTES_MIN = { memory: 6 * MIB, 'ephemeral-storage': MIB };
/**
 * A bare number up to this was probably meant in Gi (`memory: 2`), a larger one in Mi (`memory:
 * 512`).
 */
const GIBIBYTES_MAX = 16;
/** A smaller number of whole CPUs may be intended, even if no node has that many. */
const CPUS_MIN = 50;
const LISTS = ['initContainers', 'containers'] as const;

/**
 * The first amount of `resource` that cannot be meant and keeps the pod from running. A tiny request
 * and a huge limit do no harm, and are only corrected along with it.
 */
export function* findTypo(
  spec: PodSpec | undefined,
  resource: Resource,
  world: World,
): Steps<Typo | undefined> {
  const read = resource === 'cpu' ? cpuReader(yield* mostCpus(world)) : byteReader(resource);
  const patch: Record<string, object[]> = {};
  let typo: Omit<Typo, 'patch'> | undefined;
  for (const list of LISTS) {
    for (const container of spec?.[list] ?? []) {
      const slips = slipsOf(container, resource, read);
      const sides = slips.map(({ side, meant }) => [side, { [resource]: meant }]);
      const { name } = container;
      if (slips.length > 0)
        patch[list] = [...(patch[list] ?? []), { name, resources: Object.fromEntries(sides) }];
      const harmful = slips.find(({ side }) => side === harmfulSide(container, resource));
      yield;
      if (harmful === undefined) continue;
      const { side, written, is, meant } = harmful;
      const text = `container ${name} has the ${resource} ${side.slice(0, -1)} ${written}, which is ${is} (did you mean ${meant}?)`;
      typo ??= { text, advice: `Write ${meant}` };
    }
  }
  return typo && { ...typo, patch };
}

function slipsOf({ resources }: Container, resource: Resource, read: Reader) {
  return (['limits', 'requests'] as const).flatMap((side) => {
    const written = resources?.[side]?.[resource];
    const slip = written === undefined ? undefined : read(`${written}`);
    return slip ? { ...slip, side, written } : [];
  });
}

/**
 * Returns the field in which a wrong unit keeps the pod from running. For cpu that is the request,
 * or the limit if the template omits the request, since the request then defaults to the limit. For
 * other resources it is the limit.
 */
function harmfulSide({ resources }: Container, resource: Resource): 'limits' | 'requests' {
  return resource === 'cpu' && resources?.requests?.['cpu'] !== undefined ? 'requests' : 'limits';
}

function cpuReader(mostOfNode: number): Reader {
  return (written) => {
    const cpus = amountOf(written);
    if (cpus < CPUS_MIN || cpus <= mostOfNode) return undefined;
    const millis = /Mi?$/.test(written) ? Number.parseFloat(written) : cpus;
    return { is: `${cpus} whole CPUs`, meant: `${millis}m` };
  };
}

/** The API stores the canonical form: `1000` as `1k`, `2000m` as `2`. */
function byteReader(resource: keyof typeof BYTES_MIN): Reader {
  return (written) => {
    const [bytes, digits] = [amountOf(written), Number.parseFloat(written)];
    if (bytes === 0 || bytes >= BYTES_MIN[resource]) return undefined;
    const tooSmall = 'too little for any container';
    if (/Mi?$/.test(written)) return { is: tooSmall, meant: `${digits}Gi` };
    if (written.endsWith('Ki') || bytes > 2 ** 16) return { is: tooSmall, meant: `${digits}Mi` };
    if (written.endsWith('m')) return { is: `${bytes} bytes`, meant: `${digits}Mi` };
    return { is: `${bytes} bytes`, meant: `${bytes}${bytes > GIBIBYTES_MAX ? 'Mi' : 'Gi'}` };
  };
}

function* mostCpus({ client }: World): Steps<number> {
  let most = 0;
  for (const { status } of client.informer('Node').scan()) {
    most = Math.max(most, amountOf(status?.allocatable?.['cpu']));
    yield;
  }
  return most;
}

const amountOf = (written: string | number | undefined): number =>
  milliOf(quantityOf(written)) / 1000;
