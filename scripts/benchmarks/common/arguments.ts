/** The command line of `scripts/bench`. Pure. */

import { parseArgs } from 'node:util';
import { RELEASE_NAMES, type ReleaseName } from '../../../test/e2e/support/releases.ts';
import type { Part, PartOptions } from './part.ts';
import { PEER_PROGRAMS, type PeerProgram } from './peer-programs.ts';

export type Asked = {
  /** The selected parts, in the order of the list in parts.ts. */
  readonly parts: readonly Part[];
  /** The release to compare with. */
  readonly against: ReleaseName | undefined;
  readonly options: PartOptions;
  readonly save: boolean;
  readonly help: boolean;
};

const FLAG = { type: 'boolean', default: false } as const;
const VALUE = { type: 'string' } as const;
const PATHS = Object.fromEntries(Object.keys(PEER_PROGRAMS).map((name) => [name, VALUE]));
const OPTIONS = {
  ...(PATHS as Record<PeerProgram, typeof VALUE>),
  help: FLAG,
  save: FLAG,
  quick: FLAG,
  sizes: VALUE,
  rounds: VALUE,
  against: VALUE,
};

/** Selects from `all`. Throws on a word or an option that would have no effect. */
export function parseArguments(
  args: string[],
  all: readonly Part[],
  env: NodeJS.ProcessEnv,
): Asked {
  const { values, positionals } = parseArgs({ args, options: OPTIONS, allowPositionals: true });
  const { help, save, quick, sizes } = values;
  const against = values.against === undefined ? undefined : releaseNamed(values.against);
  const wantsAll = positionals.length === 0 && against === undefined;
  const parts = wantsAll ? all : select(all, positionals);
  if (save && quick) throw new Error('the figures of --quick are never saved: leave out --save');
  if (sizes !== undefined && !positionals.includes('scale')) {
    throw new Error('--sizes needs the part scale');
  }
  const rounds = values.rounds === undefined ? undefined : roundsOf(values.rounds, parts);
  const pathOf = (name: PeerProgram) => values[name] || env[PEER_PROGRAMS[name]];
  return { parts, against, options: { quick, pathOf, sizes, rounds }, save, help };
}

/** The text of `--help`. */
export function helpOf(all: readonly Part[]): string {
  const width = Math.max(...all.map(({ command }) => command.length));
  return `scripts/bench [OPTION...] [PART...]

Runs the named parts, or all. Exits with 1 if a figure misses its limit.
The first word of a part selects all parts that begin with it.

${all.map(({ command, heading }) => `  ${command.padEnd(width)}  ${heading}`).join('\n')}

  --against RELEASE
           the headline figures beside those of a release (${RELEASE_NAMES.join(', ')}), in ten minutes, or
           longer if they are noisy; exits with 1 if one is worse, is not measured or stays too noisy to tell.
           No other part runs unless it is named
  --save   writes the tables, without goals and profiles, to docs/reference/benchmarks.md, and updates README.md
  --quick  a short run that shows that a part works; api, memory, stalls and kubernetes have none
  --sizes=NODESxPODS,...
           scale: other sizes than 10x1000,100x10000,1000x100000
  --rounds=N
           failover applications: the power cuts of the leader's machine, and as many of another. Default: 20
  --kube-apiserver=PATH, --etcd=PATH, --kube-proxy=PATH, --coredns=PATH, --traefik=PATH
           the programs to compare with; also KUBE_APISERVER, ETCD, KUBE_PROXY, COREDNS and TRAEFIK. Default: those of
           the search path. Missing ones are installed: etcd from Debian testing, and the others from conda-forge with
           micromamba. kube-scheduler and kube-controller-manager are taken from beside kube-apiserver`;
}

function roundsOf(text: string, parts: readonly Part[]): number {
  if (!parts.some(({ command }) => command === 'failover applications')) {
    throw new Error('--rounds needs the part failover applications');
  }
  if (/^[1-9]\d*$/.test(text)) return Number(text);
  throw new Error(`--rounds: expected a whole number from 1 on, not "${text}"`);
}

function releaseNamed(text: string): ReleaseName {
  const name = RELEASE_NAMES.find((known) => known === text);
  if (name !== undefined) return name;
  throw new Error(`--against: unknown release "${text}"; give one of ${RELEASE_NAMES.join(', ')}`);
}

function select(all: readonly Part[], words: readonly string[]): readonly Part[] {
  const wordsOf = ({ command }: Part) => command.split(' ');
  const named = all.filter((part) => wordsOf(part).every((word) => words.includes(word)));
  const isWholeGroup = (first = '') =>
    words.includes(first) && !named.some((part) => wordsOf(part)[0] === first);
  const parts = all.filter((part) => named.includes(part) || isWholeGroup(wordsOf(part)[0]));
  const unknown = words.filter((word) => !parts.flatMap(wordsOf).includes(word));
  if (unknown.length > 0) throw new Error(`unknown part: ${unknown.join(' ')}`);
  return parts;
}
