/** StressChaos: takes CPU time and memory from containers, with stress-ng in their cgroups. */

import { SkeinError } from '../../../lib/errors.ts';
import { invalid, required } from '../../../resources/common/field-errors.ts';
import type { FieldError } from '../../../resources/types.ts';
import { type Access, asAdministrator, type IgnoredField, type SpecRules } from './rules.ts';
import type { StressChaosSpec } from './schemas/pod-faults.ts';
import { HDD_BYTES_MAX, parseStressOptions, STRESSORS } from './stress-options.ts';

type Stressor = Omit<NonNullable<NonNullable<StressChaosSpec['stressors']>['cpu']>, 'load'>;

/** One run of stress-ng. */
export type StressPlan = {
  readonly name: 'cpu' | 'memory' | 'stressng';
  readonly args: readonly string[];
  readonly oomScoreAdj: number;
};

const SIZE = /^(\d{1,15}(?:\.\d{1,9})?) ?(?:([kmgtp])(i?))?b?$/i;
const SIZE_DEFAULT = '256MiB';
/** stress-ng refuses to give a worker less than one memory page. */
const WORKER_BYTES_MIN = 64 * 1024;

export const stressChaosRules: SpecRules<StressChaosSpec> = { validate, ignored, needs };

/**
 * `memoryBytes` is the base for a memory size that is given as a percentage. Throws config-invalid
 * for an invalid spec.
 */
export function planStress(spec: StressChaosSpec, memoryBytes: number): StressPlan[] {
  const [error] = validate(spec, 'spec');
  if (error) throw new SkeinError('config-invalid', `${error.field}: ${error.detail}`);
  const { cpu, memory } = (!spec.stressngStressors && spec.stressors) || {};
  const plans: StressPlan[] = [];
  const add = (name: StressPlan['name'], texts: readonly string[], oomScoreAdj = 0) => {
    // If an option is given twice, stress-ng uses the last value. So the user's options come last.
    const parsed = parseStressOptions(texts.join(' '));
    if ('problem' in parsed) throw new SkeinError('config-invalid', parsed.problem);
    const bound = parsed.words.includes('--hdd') ? ['--hdd-bytes', String(HDD_BYTES_MAX)] : [];
    plans.push({ name, args: [...bound, ...parsed.words], oomScoreAdj });
  };
  if (cpu) {
    // `--cpu-load-slice` is short because, with longer slices, several workers under a CPU limit do
    // not reach the requested load.
    const own = `--cpu ${cpu.workers} --cpu-load ${cpu.load ?? 100} --cpu-load-slice 10`;
    add('cpu', [own, '--cpu-method sqrt', ...(cpu.options ?? [])]);
  }
  if (memory) {
    const wanted = bytesOf(memory.size || SIZE_DEFAULT, memoryBytes) ?? 0;
    const bytes = Math.max(wanted, memory.workers * WORKER_BYTES_MIN);
    // The workers touch their memory once, and then sleep.
    const own = `--vm ${memory.workers} --vm-bytes ${bytes} --vm-keep --vm-populate --vm-hang 0`;
    add('memory', [own, '--vm-method write64', ...(memory.options ?? [])], memory.oomScoreAdj);
  }
  if (spec.stressngStressors) add('stressng', [spec.stressngStressors]);
  return plans;
}

function validate({ stressors, stressngStressors }: StressChaosSpec, field: string): FieldError[] {
  const { cpu, memory } = stressors ?? {};
  if (stressngStressors) {
    const at = `${field}.stressngStressors`;
    const parsed = parseStressOptions(stressngStressors);
    if ('problem' in parsed) return [invalid(at, stressngStressors, parsed.problem)];
    if (parsed.words.some((word) => STRESSORS.includes(word))) return [];
    return [invalid(at, stressngStressors, 'names no stressor: add one, such as --cpu 1')];
  }
  if (!cpu && !memory) return [required(`${field}.stressors`, 'set cpu, memory, or both')];
  const errors = [
    ...(cpu ? validateStressor(cpu, `${field}.stressors.cpu`) : []),
    ...(memory ? validateStressor(memory, `${field}.stressors.memory`) : []),
  ];
  if (memory?.size && bytesOf(memory.size, 0) === undefined) {
    const remedy = 'must be a size below 1PB such as 256MB or 1GiB, or a percentage up to 100%';
    errors.push(invalid(`${field}.stressors.memory.size`, memory.size, remedy));
  }
  return errors;
}

function validateStressor({ workers, options = [] }: Stressor, field: string): FieldError[] {
  const parsed = parseStressOptions(options.join(' '));
  return [
    ...(workers >= 1 ? [] : [invalid(`${field}.workers`, workers, 'must be 1 or more')]),
    ...('problem' in parsed ? [invalid(`${field}.options`, options, parsed.problem)] : []),
  ];
}

function ignored({ stressors, stressngStressors }: StressChaosSpec): IgnoredField[] {
  const isIgnored = stressngStressors && (stressors?.cpu || stressors?.memory);
  return isIgnored ? [{ path: 'stressors', why: 'stressngStressors takes its place' }] : [];
}

function needs({ stressors, stressngStressors = '' }: StressChaosSpec, field: string): Access[] {
  const { cpu, memory } = stressors ?? {};
  const options = {
    'stressors.cpu.options': cpu?.options ?? [],
    'stressors.memory.options': memory?.options ?? [],
    stressngStressors: [stressngStressors],
  };
  const disk = "--hdd writes to the node's disk, outside the pod's limits";
  const rights = Object.entries(options)
    .filter(([, texts]) => writesToDisk(texts))
    .map(([path]) => asAdministrator(`${field}.${path}`, disk));
  if ((memory?.oomScoreAdj ?? 0) >= 0) return rights;
  const why =
    'with a negative value the kernel may kill the pods of others instead of the stressor';
  return [...rights, asAdministrator(`${field}.stressors.memory.oomScoreAdj`, why)];
}

function writesToDisk(texts: readonly string[]): boolean {
  const parsed = parseStressOptions(texts.join(' '));
  return 'words' in parsed && parsed.words.includes('--hdd');
}

/** KB is 1000 bytes, and KiB 1024. Undefined for an invalid size. */
function bytesOf(size: string, wholeBytes: number): number | undefined {
  const percent = Number(/^(\d{1,3})%$/.exec(size)?.[1]);
  if (percent <= 100) return Math.floor((wholeBytes * percent) / 100);
  const [, digits, prefix, binary] = SIZE.exec(size) ?? [];
  const power = prefix === undefined ? 0 : 'kmgtp'.indexOf(prefix.toLowerCase()) + 1;
  const bytes = Math.floor(Number(digits) * (binary ? 1024 : 1000) ** power);
  return bytes < 1e15 ? bytes : undefined;
}
