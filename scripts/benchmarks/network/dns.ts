/**
 * The node's resolver beside CoreDNS, on one lab host, with the same API server and upstream. Queries
 * for the resolver pass its DNAT rule; those for CoreDNS go straight to its port.
 */

import { readFile, writeFile } from 'node:fs/promises';
import { RESOLVER_ADDRESSES } from '../../../agents/node/common/resolver-address.ts';
import type { HostPlan } from '../../../src/lab/plan.ts';
import { loadLab } from '../../../src/lab/state.ts';
import { waitUntil } from '../../../src/lab/wait.ts';
import { runCommand } from '../../../src/lib/linux/command.ts';
import { findProgram } from '../../../src/lib/linux/find-program.ts';
import { resident } from '../api/memory.ts';
import { cpuSecondsOf, startOnHost, withPriorityOfNode } from '../common/hosts.ts';
import { runLoad } from '../common/http-load.ts';
import { type BenchLab, startBenchLab } from '../common/lab.ts';
import { findPeer } from '../common/peer-program.ts';
import type { Row } from '../common/report.ts';
import type { ChangesJob } from './dns-changes.ts';
import type { NetworkBenchPart } from './part.ts';

type Server = { readonly address: string; readonly pid: number };
type Bench = {
  readonly lab: BenchLab;
  readonly host: HostPlan;
  readonly ours: Server;
  readonly peer: Server;
  /** The peer's name and version. */
  readonly peerName: string;
  readonly quick: boolean;
};
type Load = Readonly<Record<'perSecond' | 'lost' | 'cpuUs' | 'p99Ms', number>>;

/** In each round the servers take turns, so that noise affects them equally. */
const ROUNDS = 5;
const SERVICES = { few: 200, many: 10_000 };
const [UPSTREAM, COREDNS] = ['127.0.0.2', '127.0.0.3'];
/** Latency is compared at one rate, which both servers sustain. */
const STEADY_QUERIES_PER_SECOND = 2000;
const SEARCHES = ['.default.svc.cluster.local', '.svc.cluster.local', '.cluster.local', '.lan', ''];

const serviceName = (index: number): string => `s${index}.default.svc.cluster.local`;
const WORKLOADS: Readonly<Record<string, (index: number) => string[]>> = {
  'Service names': (index) => [`${serviceName(index)} A`],
  'outside names by ndots:5 (five names, A and AAAA)': (index) =>
    SEARCHES.flatMap((search) =>
      ['A', 'AAAA'].map((type) => `w${index % 20}.example${search} ${type}`),
    ),
};

const UPSTREAM_PLUGINS = `
  template IN A example {
    answer "{{ .Name }} 60 IN A 192.0.2.1"
  }
  template IN AAAA example {
    answer "{{ .Name }} 60 IN AAAA 2001:db8::1"
  }
  template IN ANY lan {
    rcode NXDOMAIN
    authority "lan. 60 IN SOA ns.lan. admin.lan. 1 60 60 60 60"
  }`;

export const benchDns: NetworkBenchPart = async ({ quick, pathOf }) => {
  const coredns = pathOf('coredns') ?? (await findPeer('coredns'));
  const version = await runCommand(coredns, ['-version']).catch((cause: unknown) => {
    throw new Error('there is no CoreDNS; name one with --coredns=PATH or COREDNS', { cause });
  });
  findProgram({ program: 'dnsperf', package: 'dnsperf' });
  const lab = await startBenchLab('bench-dns', 1);
  try {
    const host = (await loadLab(lab.name)).plan.hosts[0] as HostPlan;
    const start = async (address: string, plugins: string): Promise<Server> => {
      const path = `${host.dir}/Corefile-${address}`;
      await writeFile(path, `. {\nbind ${address}\n${plugins}\n}\n`);
      const { pid } = await startOnHost(
        host,
        'coredns',
        withPriorityOfNode([coredns, '-conf', path]),
      );
      return { address, pid };
    };
    await start(UPSTREAM, UPSTREAM_PLUGINS);
    await writeFile(`${host.dir}/root/etc/resolv.conf`, `nameserver ${UPSTREAM}\n`);
    const kubernetes = `kubernetes cluster.local {\nkubeconfig ${lab.kubeconfig}\n}`;
    const peer = await start(COREDNS, `${kubernetes}\nforward . ${UPSTREAM}\ncache 30`);
    const ours = { address: RESOLVER_ADDRESSES.IPv4, pid: await unboundPid(host) };
    const [peerName = ''] = version.replace('-', ' ').split('\n');
    return await measure({ lab, host, ours, peer, peerName, quick });
  } finally {
    await lab.end();
  }
};

async function measure(bench: Bench): Promise<Row[]> {
  await createServices(bench, 0, SERVICES.few);
  const rows: Row[] = [];
  for (const [what, queriesOf] of Object.entries(WORKLOADS)) {
    const queries = Array.from({ length: SERVICES.few }, (_, index) => queriesOf(index)).flat();
    await writeFile(`${bench.host.dir}/queries`, `${queries.join('\n')}\n`);
    const [ours, peer]: [Load[], Load[]] = [[], []];
    for (let round = 0; round < (bench.quick ? 1 : ROUNDS); round++) {
      ours.push(await load(bench, bench.ours));
      peer.push(await load(bench, bench.peer));
    }
    rows.push({
      what,
      measured: describe(ours),
      peer: `${bench.peerName}: ${describe(peer)}`,
      goal: '',
    });
  }
  rows.push(...(await sizeRows(bench, SERVICES.few)));
  if (bench.quick) return rows;
  await createServices(bench, SERVICES.few, SERVICES.many);
  return [...rows, ...(await sizeRows(bench, SERVICES.many))];
}

async function createServices(
  { lab, host, ours, peer }: Bench,
  from: number,
  to: number,
): Promise<void> {
  const spec = { ports: [{ name: 'http', port: 80 }] };
  const { refused } = await runLoad(
    lab.target(0),
    { connections: 16, count: to - from },
    (index) => ({
      method: 'POST',
      path: '/api/v1/namespaces/default/services',
      contentType: 'application/json',
      body: JSON.stringify({ metadata: { name: `s${from + index}` }, spec }),
    }),
  );
  if (Object.keys(refused).length > 0) throw new Error(`refused: ${JSON.stringify(refused)}`);
  for (const { address } of [ours, peer]) {
    for (const name of [serviceName(to - 1), 'w0.example']) {
      await waitUntil(`${name} at ${address}`, () =>
        run(host, ['busybox', 'nslookup', '-type=a', name, address]),
      );
    }
  }
}

async function load({ host, quick }: Bench, { address, pid }: Server): Promise<Load> {
  const dnsperf = async (...more: string[]): Promise<string> => {
    const limits = ['-l', quick ? '0.5' : '1', '-t', '1', '-c', '8'];
    const text = await run(host, [
      'dnsperf',
      '-s',
      address,
      '-d',
      `${host.dir}/queries`,
      ...limits,
      ...more,
    ]);
    if (/SERVFAIL|REFUSED/.test(text)) throw new Error(`${address} failed: ${text.slice(-600)}`);
    return text;
  };
  const before = await cpuSecondsOf([pid]);
  const saturated = await dnsperf();
  const figure = (name: string) =>
    Number(new RegExp(`Queries ${name}: +(\\d+)`).exec(saturated)?.[1]);
  const cpuUs = (((await cpuSecondsOf([pid])) - before) * 1e6) / figure('completed');
  const steady = await dnsperf('-v', '-Q', String(STEADY_QUERIES_PER_SECOND));
  // A query that timed out has no time in its line.
  const times = [...steady.matchAll(/^> \S+ \S+ \S+ ?(\S*)$/gm)].map(
    ([, seconds]) => Number(seconds || Number.POSITIVE_INFINITY) * 1000,
  );
  return {
    perSecond: figure('per second'),
    lost: figure('lost'),
    cpuUs,
    p99Ms: quantile(times, 0.99),
  };
}

/** The medians of the rounds, and all lost queries. */
function describe(rounds: readonly Load[]): string {
  const median = (figure: keyof Load) =>
    quantile(
      rounds.map((round) => round[figure]),
      0.5,
    );
  const lost = rounds.reduce((sum, round) => sum + round.lost, 0);
  const latency = `p99 ${median('p99Ms').toFixed(2)} ms at ${STEADY_QUERIES_PER_SECOND}/s`;
  return `${median('perSecond')} queries/s (${lost} lost), ${median('cpuUs').toFixed(0)} µs CPU each; ${latency}`;
}

async function sizeRows({ lab, host, ours, peer, quick }: Bench, services: number): Promise<Row[]> {
  const job: ChangesJob = { target: lab.target(0), prefix: `h${services}`, count: quick ? 5 : 60 };
  const program = new URL('./dns-changes.ts', import.meta.url).pathname;
  const times = JSON.parse(
    await run(host, withPriorityOfNode([process.execPath, program]), JSON.stringify(job)),
  ) as number[];
  const mib = async ({ pid }: Server) => `${(await resident(pid)).nowMib.toFixed(1)} MiB`;
  return [
    {
      what: `resident memory, ${services} Services`,
      measured: await mib(ours),
      peer: `CoreDNS: ${await mib(peer)}`,
      goal: 'at most 20 MiB',
    },
    {
      what: `from a write to its answer, ${services} Services`,
      measured: `median ${quantile(times, 0.5).toFixed(0)} ms, p99 ${quantile(times, 0.99).toFixed(0)} ms`,
      goal: 'p99 under 1000 ms',
    },
  ];
}

function unboundPid(host: HostPlan): Promise<number> {
  return waitUntil('Unbound to run', async () => {
    for (const pid of (await runCommand('ip', ['netns', 'pids', host.netns])).trim().split('\n')) {
      if ((await readFile(`/proc/${pid}/comm`, 'utf8')) === 'unbound\n') return Number(pid);
    }
    return undefined;
  });
}

const run = (host: HostPlan, command: readonly string[], input = ''): Promise<string> =>
  runCommand('ip', ['netns', 'exec', host.netns, ...command], { input, deadlineMs: 60_000 });

const quantile = (values: readonly number[], share: number): number =>
  values.toSorted((a, b) => a - b)[Math.ceil(values.length * share) - 1] ?? Number.NaN;
