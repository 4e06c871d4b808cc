/** The life of a site as steps: drawn from a seed, and as text that replays them. Pure. */

import { type Random, seededRandom } from '../../src/lib/random.ts';
import { EVENTS, type EventKind, eventOf } from './events.ts';

type Happening = { readonly kind: EventKind; readonly target: string };

export type Step = {
  /** They begin in this order. */
  readonly events: readonly Happening[];
  /** How long they last together, once all have begun. */
  readonly seconds: number;
};

export const KINDS = Object.keys(EVENTS) as EventKind[];

/** Long enough for the check `told`. */
const LONG_SECONDS = 70;
/** Below a fail-over's time, within it, and beyond it. */
const FAULT_SECONDS = [2, 10, 10, 25, 25, LONG_SECONDS];
/** Beyond the time in which the site should react, so that a late interruption is seen too. */
const LASTING_SECONDS = 40;
const PAIR_CHANCE = 0.5;

const isFault = (kind: EventKind): boolean => eventOf(kind).role === 'fault';
const isLasting = (kind: EventKind): boolean => eventOf(kind).role === 'lasting';
const isAlone = (kind: EventKind): boolean => !['fault', 'operation'].includes(eventOf(kind).role);

/** Yields steps without end. Each kind begins a step before any begins its second. */
export function* drawSteps(seed: number, kinds = KINDS): Generator<Step, never> {
  const random = seededRandom(seed);
  let bag: EventKind[] = [];
  for (;;) {
    const kind = random.pick(bag.length > 0 ? bag : kinds);
    bag = (bag.length > 0 ? bag : kinds).filter((other) => other !== kind);
    const faults = isAlone(kind) ? [] : kinds.filter(isFault);
    const isPair = faults.length > 0 && random.chance(PAIR_CHANCE);
    const drawn = isPair ? [kind, random.pick(faults)] : [kind];
    const usual = isLasting(kind) ? [LASTING_SECONDS] : FAULT_SECONDS;
    const durations = drawn.some((one) => eventOf(one).isLong) ? [LONG_SECONDS] : usual;
    yield {
      events: drawn.map((one) => withTarget(one, random)),
      seconds: drawn.some(isFault) || isLasting(kind) ? random.pick(durations) : 0,
    };
  }
}

/** As in `roll-out+power-cut:node1@25`. */
export function formatStep({ events, seconds }: Step): string {
  const names = events.map(({ kind, target }) => (target ? `${kind}:${target}` : kind));
  return `${names.join('+')}${seconds > 0 ? `@${seconds}` : ''}`;
}

/** The inverse of `formatStep`. Throws with the valid choices. */
export function parseStep(text: string): Step {
  const [, names, seconds = '0'] = /^([^@]+)(?:@(\d{1,4}))?$/.exec(text) ?? [];
  if (!names)
    throw new Error(`"${text}" is no step: write one like crash:node1@25, for 0 to 9999 seconds`);
  const events = names.split('+').map((name) => {
    const [word = '', target = ''] = name.split(/:(.*)/);
    const kind = parseKind(word);
    const { targets } = eventOf(kind);
    if ((targets ?? ['']).includes(target)) return { kind, target };
    const choices = targets ? `${targets.join(', ')}, as in ${kind}:${targets[0]}` : 'no target';
    throw new Error(`"${name}": ${kind} takes ${choices}`);
  });
  const roles = events.map(({ kind }) => eventOf(kind).role).join(' ');
  if (/^(procedure|damage|lasting|(operation|fault)( fault)*)$/.test(roles)) {
    return { events, seconds: Number(seconds) };
  }
  throw new Error(
    `"${text}": only faults may follow a "+", and none may follow a procedure or damage, or a lasting event`,
  );
}

/** Returns the kind `word`, or all kinds of the role `word`. Throws with the valid kinds. */
export function parseKinds(word: string): EventKind[] {
  const ofRole = KINDS.filter((kind) => eventOf(kind).role === word);
  return ofRole.length > 0 ? ofRole : [parseKind(word)];
}

function parseKind(word: string): EventKind {
  const kind = KINDS.find((known) => known === word);
  if (kind !== undefined) return kind;
  throw new Error(`there is no event "${word}"; there are ${KINDS.join(', ')}`);
}

function withTarget(kind: EventKind, random: Random): Happening {
  return { kind, target: random.pick(eventOf(kind).targets ?? ['']) };
}
