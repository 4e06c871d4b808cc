/** IOChaos: delays, fails or falsifies the file operations of a container. */

import {
  invalid,
  notSupported,
  required,
  tooLong,
} from '../../../resources/common/field-errors.ts';
import type { FieldError } from '../../../resources/types.ts';
import { chaosDurationMs, validateDuration } from './duration.ts';
import type { SpecRules } from './rules.ts';
import type { IOChaosSpec } from './schemas/pod-faults.ts';

type Attr = NonNullable<IOChaosSpec['attr']>;

/** The field that each action needs. */
const PARAMETERS = {
  latency: 'delay',
  fault: 'errno',
  attrOverride: 'attr',
  mistake: 'mistake',
} as const;

/** The methods that Chaos Mesh accepts, except `forget` and `bmap`, which no program calls. */
const METHODS = `access create flush fsync fsyncdir getattr getlk getxattr link listxattr lookup
  mkdir mknod open opendir read readdir readlink release releasedir removexattr rename rmdir setattr
  setlk setxattr statfs symlink unlink write`.split(/\s+/);
/** The methods whose results these actions change. */
const METHODS_BY_ACTION: Partial<Record<IOChaosSpec['action'], readonly string[]>> = {
  attrOverride: ['getattr', 'lookup'],
  mistake: ['read', 'write'],
};

const FILE_TYPES: Readonly<Record<string, number>> = {
  namedPipe: 0o010000,
  charDevice: 0o020000,
  directory: 0o040000,
  blockDevice: 0o060000,
  regularFile: 0o100000,
  symlink: 0o120000,
  socket: 0o140000,
};
const UINT32_MAX = 2 ** 32 - 1;
const NUMBER_LIMITS = {
  ino: Number.MAX_SAFE_INTEGER,
  size: Number.MAX_SAFE_INTEGER,
  blocks: Number.MAX_SAFE_INTEGER,
  perm: 0o7777,
  nlink: UINT32_MAX,
  uid: UINT32_MAX,
  gid: UINT32_MAX,
  rdev: UINT32_MAX,
} as const;
const TIMES = ['atime', 'mtime', 'ctime'] as const;
/** Higher error numbers are internal to the kernel, and would make it restart the system call. */
const ERRNO_MAX = 133;
const PATH_LENGTH_MAX = 1024;
const DELAY_MS_MAX = 3_600_000;

export const ioChaosRules: SpecRules<IOChaosSpec> = {
  validate: (spec, field) => [
    ...validateParameters(spec, field),
    ...validatePaths(spec, field),
    ...validateMethods(spec, field),
    ...(spec.action === 'attrOverride' && spec.attr
      ? validateAttr(spec.attr, `${field}.attr`)
      : []),
  ],
  ignored: (spec) =>
    Object.entries(PARAMETERS)
      .filter(([action, name]) => action !== spec.action && spec[name])
      .map(([action, path]) => ({ path, why: `only the action ${action} uses it` })),
};

function validateParameters(spec: IOChaosSpec, field: string): FieldError[] {
  const { action, delay, errno = 0 } = spec;
  const name = PARAMETERS[action];
  // Chaos Mesh's own clients write a zero or an empty text for a field that is not set.
  const errors = spec[name] ? [] : [required(`${field}.${name}`, `the action ${action} needs it`)];
  if (delay) errors.push(...validateDuration(delay, `${field}.delay`));
  if (delay && (chaosDurationMs(delay) ?? 0) > DELAY_MS_MAX)
    errors.push(invalid(`${field}.delay`, delay, 'must be at most 1h'));
  if (errno > ERRNO_MAX) {
    const remedy = `must be an error number of Linux from 1 to ${ERRNO_MAX}, such as 5 for EIO`;
    errors.push(invalid(`${field}.errno`, errno, remedy));
  }
  return errors;
}

function validatePaths({ volumePath, path = '' }: IOChaosSpec, field: string): FieldError[] {
  if (!volumePath.startsWith('/') || /\/\.\.?(\/|$)|\/\//.test(volumePath)) {
    const remedy = 'must be a plain absolute path in the container, such as /var/lib/data';
    return [invalid(`${field}.volumePath`, volumePath, remedy)];
  }
  if (path.length > PATH_LENGTH_MAX) return [tooLong(`${field}.path`, PATH_LENGTH_MAX)];
  const directory = `${directoryOf(volumePath)}/`;
  const [fixed = ''] = path.split(/[*?[]/);
  const canMatch = fixed === path ? `${path}/`.startsWith(directory) : overlap(fixed, directory);
  if (path !== '' && !canMatch) {
    const remedy = `matches no file in volumePath: write a whole path, such as ${directory}**/*`;
    return [invalid(`${field}.path`, path, remedy)];
  }
  const ranges = [...path.matchAll(/\[[^\]]*\]/g)].flatMap(([set]) => [
    ...set.matchAll(/(.)-([^\]])/gu),
  ]);
  const reversed = ranges.find(([, from = '', to = '']) => from > to);
  return reversed ? [invalid(`${field}.path`, path, `the range ${reversed[0]} is reversed`)] : [];
}

const overlap = (a: string, b: string): boolean => a.startsWith(b) || b.startsWith(a);
const directoryOf = (volumePath: string): string => volumePath.replace(/\/$/, '');

function validateMethods({ action, methods = [] }: IOChaosSpec, field: string): FieldError[] {
  const supported = METHODS_BY_ACTION[action] ?? METHODS;
  return methods.flatMap((method, index) =>
    supported.includes(method.toLowerCase())
      ? []
      : [notSupported(`${field}.methods[${index}]`, method, supported)],
  );
}

function validateAttr(attr: Attr, field: string): FieldError[] {
  if (Object.keys(attr).length === 0) return [required(field, 'name an attribute, such as perm')];
  const errors = Object.entries(NUMBER_LIMITS).flatMap(([name, limit]) => {
    const value = attr[name as keyof typeof NUMBER_LIMITS] ?? 0;
    return value > limit ? [invalid(`${field}.${name}`, value, `must be at most ${limit}`)] : [];
  });
  for (const name of TIMES) {
    const { sec = 0, nsec = 0 } = attr[name] ?? {};
    if (Number.isSafeInteger(sec) && nsec >= 0 && nsec < 1e9) continue;
    const remedy = 'sec must be below 2^53, and nsec from 0 to 999999999';
    errors.push(invalid(`${field}.${name}`, attr[name], remedy));
  }
  if (attr.kind !== undefined && !Object.hasOwn(FILE_TYPES, attr.kind))
    errors.push(notSupported(`${field}.kind`, attr.kind, Object.keys(FILE_TYPES)));
  return errors;
}

/** Converts a valid spec into the fault's low-level parameters, such as numeric file types. */
export function ioFaultOf(spec: IOChaosSpec) {
  return {
    action: actionOf(spec),
    directory: directoryOf(spec.volumePath),
    pattern: spec.path ?? '',
    methods: (spec.methods ?? []).map((method) => method.toLowerCase()),
    percent: spec.percent ?? 100,
  };
}

function actionOf({ action: kind, delay = '', errno = 0, attr = {}, mistake }: IOChaosSpec) {
  if (kind === 'latency') return { kind, delayMs: chaosDurationMs(delay) ?? 0 };
  if (kind === 'fault') return { kind, errno };
  if (kind === 'mistake') {
    const defaults = { filling: 'zero', maxOccurrences: 1, maxLength: 1 } as const;
    return { kind, mistake: { ...defaults, ...mistake } };
  }
  const { kind: name = '', ...others } = attr;
  const type = FILE_TYPES[name];
  return { kind, attributes: type === undefined ? others : { ...others, type } };
}
