/** Compiles a regex with re2js, and reduces its program to the instructions of lua/regex.lua. */

import { invariant } from '../../../../src/lib/invariant.ts';
import { compileProgram } from '../../../../src/resources/patterns/pattern.ts';
import type { Data } from './serialize.ts';

/** The parts of re2js's program that are read here; the library gives them no types. */
type Program = { readonly start: number; readonly inst: readonly Instruction[] };
type Instruction = {
  readonly op: number;
  readonly out: number;
  readonly arg: number;
  /** One character, or the ends of sorted ranges. */
  readonly runes: Int32Array;
};

/** By re2js's opcode. Its `altmatch` (2) is an `alt` with a hint. */
const OPERATIONS: Readonly<Record<number, string>> = {
  1: 'alt',
  2: 'alt',
  3: 'capture',
  4: 'assert',
  5: 'fail',
  6: 'match',
  7: 'skip',
  8: 'set',
  9: 'set',
  10: 'set',
  11: 'set',
};
const FOLD_CASE = 1;

/** Takes a `Regex` of the model; throws if it is not in RE2 syntax. Indexes begin at 1. */
export function compileRegex(source: string): Data {
  const { start, inst } = programOf(source);
  // Equal character sets are stored once: `\pL{100}` would otherwise repeat a set of several
  // hundred ranges a hundred times.
  const indexes = new Map<string, number>();
  const sets: (readonly number[])[] = [];
  const indexOfSet = (instruction: Instruction): number => {
    const key = `${instruction.arg} ${Buffer.from(instruction.runes.slice().buffer).toString('latin1')}`;
    const index = indexes.get(key) ?? sets.push(rangesOf(instruction));
    indexes.set(key, index);
    return index;
  };
  const operations = inst.map(({ op }) => {
    const operation = OPERATIONS[op];
    invariant(operation !== undefined, 'regex.lua knows every opcode of re2js', { op });
    return operation;
  });
  const operands = inst.map((instruction, index) => {
    if (operations[index] === 'set') return indexOfSet(instruction);
    return operations[index] === 'alt' ? instruction.arg + 1 : instruction.arg;
  });
  return { start: start + 1, operations, operands, next: inst.map(({ out }) => out + 1), sets };
}

function rangesOf({ runes, arg }: Instruction): readonly number[] {
  const [rune = 0] = runes;
  if (runes.length !== 1) return [...runes];
  if ((arg & FOLD_CASE) === 0) return [rune, rune];
  // To get all cases of the character, compile it as a case-insensitive class, whose cases re2js
  // lists. The added NUL keeps the class from being simplified to a literal, and is cut off again.
  const { start, inst } = programOf(`(?i)[\\x00\\x{${rune.toString(16)}}]`);
  return [...(inst[start]?.runes ?? [])].slice(2);
}

function programOf(source: string): Program {
  return compileProgram(source).re2().prog;
}
