/** Corefiles and questions, whose answers record-corefiles.ts takes from CoreDNS. */

import { startZoneServer } from './zone-server.ts';

type Answers = Readonly<Record<string, string>>;

export type Scenario = {
  /** The plugins of each server block, by zone. */
  readonly blocks: Readonly<Record<string, string>>;
  readonly questions: readonly string[];
  /** Skein's answers where they differ and `warning` says so. */
  readonly warned?: Answers;
  readonly warning?: RegExp;
  /** Skein's answers where only their form differs, as docs/guides/networking/dns.md says. */
  readonly known?: Answers;
};

export const COREFILE_RECORDING = new URL('./corefiles.yaml', import.meta.url);

const PUBLIC = 'forward . 127.0.0.1:5301';
const CORP = 'forward . 127.0.0.1:5302';
const LAB = 'forward . 127.0.0.1:5303';
const WWW = 'NOERROR, A 192.0.2.1';
const hosts = (...lines: string[]) => `hosts {\n${lines.join('\n')}\n}`;

export const COREFILES: Readonly<Record<string, Scenario>> = {
  'stub domains': {
    blocks: { '.': PUBLIC, 'corp.example': CORP, 'lab.corp.example': LAB },
    questions: [
      ...['www.example A', 'no.example A', 'cdn.example A', 'www.corp.example A'],
      ...['WWW.Corp.example A', 'www.corp.example AAAA', 'no.corp.example A'],
      ...['near.corp.example A', 'pc.lab.corp.example A', 'no.lab.corp.example A'],
    ],
  },
  'aliases that leave a stub domain': {
    blocks: { '.': PUBLIC, 'corp.example': CORP, 'lab.corp.example': LAB },
    questions: [
      ...['git.corp.example AAAA', 'git.corp.example A', 'git.corp.example TXT'],
      ...['far.corp.example A', 'split.corp.example A', 'dangling.corp.example A'],
      ...['out.lab.corp.example A', 'git.corp.example CNAME'],
    ],
    known: {
      'git.corp.example A': 'NOERROR, A 10.0.0.7',
      'git.corp.example AAAA': 'NOERROR, with SOA',
      'git.corp.example TXT': 'NOERROR, TXT text',
      'far.corp.example A': 'NOERROR, A 10.0.0.7, CNAME git.corp.example',
      'split.corp.example A': 'NOERROR, A 10.0.0.9',
      'out.lab.corp.example A': `${WWW}, CNAME www.example`,
    },
  },
  'private and special-use zones': {
    blocks: {
      '.': PUBLIC,
      '10.in-addr.arpa': CORP,
      'corp.invalid': CORP,
      'dev.localhost': CORP,
      onion: CORP,
      local: CORP,
    },
    questions: [
      ...['1.0.0.10.in-addr.arpa PTR', '1.1.168.192.in-addr.arpa PTR', 'a.corp.invalid A'],
      ...['a.dev.localhost A', 'a.onion A', 'a.local A', 'a.home.arpa A', 'a.test A'],
    ],
  },
  'forward with a zone, a dead server and options': {
    blocks: {
      '.': PUBLIC,
      'corp.example':
        'forward example 127.0.0.1:5309 dns://127.0.0.1:5302 {\nmax_concurrent 1000\npolicy random\n}\ncache 30\nloadbalance\nerrors',
    },
    questions: ['www.corp.example A', 'www.example A'],
  },
  'forward for a zone of another block': {
    blocks: { '.': PUBLIC, 'other.example': 'forward corp.example 127.0.0.1:5302' },
    questions: ['www.corp.example A'],
    warned: { 'www.corp.example A': 'NOERROR, A 10.0.0.1' },
    warning: /"corp.example" is forwarded, although/,
  },
  'forward with except': {
    blocks: { '.': `${PUBLIC} {\nexcept www.example\n}` },
    questions: ['www.example A'],
    warned: { 'www.example A': WWW },
    warning: /"except www.example" of forward/,
  },
  hosts: {
    blocks: {
      '.': `${hosts('10.1.0.1 nas.home.example NAS', 'fd00::1 nas', '10.1.0.2 example', 'ttl 60', 'reload 15s', 'fallthrough')}\n${PUBLIC}`,
    },
    questions: [
      ...['nas.home.example A', 'nas.home.example AAAA', 'nas.home.example MX', 'nas A'],
      ...['nas AAAA', 'home.example A', 'x.nas.home.example A', 'example A', 'www.example A'],
      ...['1.0.1.10.in-addr.arpa PTR', '9.0.1.10.in-addr.arpa PTR'],
    ],
  },
  'hosts and rewrites in special-use zones': {
    blocks: {
      '.': [
        'rewrite name shop.localhost app.localhost',
        hosts('127.0.0.1 localhost', '10.1.0.1 app.localhost app.invalid', 'fallthrough'),
        PUBLIC,
      ].join('\n'),
    },
    questions: ['app.localhost A', 'app.invalid A', 'shop.localhost A'],
  },
  'hosts with no_reverse': {
    blocks: { '.': `${hosts('10.1.0.1 nas.example', 'no_reverse', 'fallthrough')}\n${PUBLIC}` },
    questions: ['nas.example A', '1.0.1.10.in-addr.arpa PTR'],
  },
  'hosts without fallthrough': {
    blocks: { '.': `${hosts('10.1.0.1 nas.example')}\n${PUBLIC}` },
    questions: ['nas.example A', 'www.example A'],
    warned: { 'www.example A': WWW },
    warning: /as if "hosts" had a plain "fallthrough"/,
  },
  'hosts in a block without forward': {
    blocks: { '.': PUBLIC, example: hosts('10.1.0.1 nas.example', 'fallthrough') },
    questions: ['nas.example A', 'www.example A'],
    warned: { 'www.example A': WWW },
    warning: /other names in "example" are forwarded/,
  },
  'hosts in the zone of another block': {
    blocks: {
      '.': `${hosts('10.1.0.1 www.corp.example', 'fallthrough')}\n${PUBLIC}`,
      'corp.example': CORP,
    },
    questions: ['www.corp.example A'],
    warned: { 'www.corp.example A': 'NOERROR, A 10.1.0.1' },
    warning: /"www.corp.example" is answered, although/,
  },
  rewrite: {
    blocks: {
      '.': [
        'rewrite name a.example www.example',
        'rewrite stop name exact b.example nas.example',
        'rewrite name c.example no.example',
        hosts('10.1.0.1 nas.example', '10.1.0.2 a.example', 'fallthrough'),
        PUBLIC,
      ].join('\n'),
    },
    questions: ['a.example A', 'x.a.example A', 'b.example A', 'b.example AAAA', 'c.example A'],
    known: {
      'a.example A': `${WWW}, CNAME www.example`,
      'c.example A': 'NXDOMAIN, CNAME no.example, with SOA',
    },
  },
  'rewrite twice': {
    blocks: {
      '.': [
        'rewrite name a.example nas.example',
        'rewrite name a.example www.example',
        'rewrite name b.example a.example',
        hosts('10.1.0.1 nas.example', 'fallthrough'),
        PUBLIC,
      ].join('\n'),
    },
    questions: ['a.example A', 'b.example A'],
    warned: { 'b.example A': 'NOERROR, A 10.1.0.1' },
    warning: /an earlier "rewrite".*"a.example" is rewritten again/s,
  },
};

/** The scenario's Corefile; `first` is a line for each block. */
export function corefileOf({ blocks }: Scenario, port = 53, first = ''): string {
  return Object.entries(blocks)
    .map(([zone, plugins]) => `${zone}:${port} {\n${first}\n${plugins}\n}`)
    .join('\n');
}

/** Starts the servers that the Corefiles name. Returns the function that stops them. */
export async function startServers(): Promise<() => void> {
  const inEach = (zones: string[], data: string) => zones.map((zone) => `a.${zone} A ${data}`);
  const stops = await Promise.all([
    startZoneServer({
      port: 5301,
      records: [
        ...['www.example A 192.0.2.1', 'cdn.example CNAME www.example', 'home.example A 192.0.2.2'],
        ...['both.example A 192.0.2.9', '1.1.168.192.in-addr.arpa PTR router.lan'],
        ...inEach(['home.arpa', 'test'], '192.0.2.3'),
      ],
    }),
    startZoneServer({
      port: 5302,
      records: [
        ...['www.corp.example A 10.0.0.1', 'near.corp.example CNAME www.corp.example'],
        ...['git.corp.example CNAME lb.dc.example', 'far.corp.example CNAME git.corp.example'],
        ...['lb.dc.example A 10.0.0.7', 'lb.dc.example TXT text'],
        ...['split.corp.example CNAME both.example', 'both.example A 10.0.0.9'],
        ...['dangling.corp.example CNAME no.dc.example', 'many.corp.example CNAME many.dc.example'],
        '1.0.0.10.in-addr.arpa PTR www.corp.example',
        ...Array.from({ length: 100 }, (_, index) => `many.dc.example A 10.0.1.${index}`),
        ...inEach(['corp.invalid', 'dev.localhost', 'onion', 'local'], '10.0.0.3'),
      ],
    }),
    startZoneServer({
      port: 5303,
      authoritativeFor: 'lab.corp.example',
      records: ['pc.lab.corp.example A 10.0.2.1', 'out.lab.corp.example CNAME www.example'],
    }),
  ]);
  return () => {
    for (const stop of stops) stop();
  };
}
