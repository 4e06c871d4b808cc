/** The places where the site stores a number and acknowledges it: three of the shop, and the API. */

import { readFile } from 'node:fs/promises';
import type { IncomingMessage } from 'node:http';
import { type RequestOptions, request } from 'node:https';
import { text } from 'node:stream/consumers';
import { parse } from 'yaml';

export type Book = {
  readonly name: string;
  /** Resolves only if the site has acknowledged the entry. */
  write(id: number): Promise<unknown>;
  /** Resolves only with a complete list. */
  read(): Promise<number[]>;
};

export type Kubeconfig = {
  clusters: { name: string; cluster: { server: string; 'certificate-authority-data': string } }[];
  users: [{ user: { 'client-certificate-data': string; 'client-key-data': string } }];
};

type Refusal = Error & { readonly status: number | undefined };

/** Rows of PostgreSQL, synced lines of a file, and rows of SQLite. */
const SHOP_BOOKS = ['orders', 'invoices', 'receipts'];
const SHOP_HOST = 'shop.internal';
const DEADLINE_MS = 8_000;
const CONFLICT = 409;

/** The shop behind its Ingress. With `localAddress` no packet can leave once the lab is gone. */
export class Shop {
  readonly books: readonly Book[] = shopBooks((path) => this.#get(path));
  readonly #options: RequestOptions;

  constructor(options: { host: string; localAddress: string; ca: string }) {
    this.#options = { ...options, servername: SHOP_HOST, headers: { host: SHOP_HOST } };
  }

  moveTo(host: string): void {
    this.#options.host = host;
  }

  async greeting(): Promise<string> {
    return linesOf(await this.#get('/cgi-bin/shop')).join('\n');
  }

  #get(path: string): Promise<string> {
    return exchange({ ...this.#options, path });
  }
}

/** The books of a shop whose pages `get` fetches. */
export function shopBooks(get: (path: string) => Promise<string>): Book[] {
  return SHOP_BOOKS.map((name) => ({
    name,
    write: async (id) => linesOf(await get(`/cgi-bin/shop/${name}?${id}`)),
    read: async () => linesOf(await get(`/cgi-bin/shop/${name}`)).map(Number),
  }));
}

/** The Kubernetes API, at one of some hosts. After a failure it takes the next. */
export class Api {
  readonly #kubeconfig: string;
  readonly #hosts: readonly string[];
  readonly #localAddress: string;
  #turn = 0;

  constructor(options: { kubeconfig: string; hosts: readonly string[]; localAddress: string }) {
    this.#kubeconfig = options.kubeconfig;
    this.#hosts = options.hosts;
    this.#localAddress = options.localAddress;
  }

  async list<T>(path: string): Promise<T[]> {
    return (JSON.parse(await this.#call(path)) as { items: T[] }).items;
  }

  /** Creates an object, unless an earlier call whose answer was lost has created it. */
  async ensure(path: string, object: object): Promise<void> {
    await this.#call(path, object).catch((error: unknown) => {
      if ((error as Partial<Refusal>).status !== CONFLICT) throw error;
    });
  }

  /** A book of ConfigMaps. */
  book(namespace: string): Book {
    const path = `/api/v1/namespaces/${namespace}/configmaps`;
    return {
      name: 'API writes',
      write: (id) => {
        const metadata = { name: `entry-${id}`, labels: { book: 'api' } };
        return this.#call(path, { metadata, data: { id: String(id) } });
      },
      read: async () => {
        const items = await this.list<{ data: { id: string } }>(`${path}?labelSelector=book`);
        return items.map(({ data }) => Number(data.id));
      },
    };
  }

  /** The file is read for each call, since keys and addresses change. */
  async #call(path: string, body?: object): Promise<string> {
    const kubeconfig = parse(await readFile(this.#kubeconfig, 'utf8')) as Kubeconfig;
    const turn = this.#turn;
    const host = this.#hosts[turn % this.#hosts.length];
    const cluster = kubeconfig.clusters.find(({ name }) => name === host)?.cluster;
    if (cluster === undefined) throw new Error(`${this.#kubeconfig} lacks ${host}`);
    const { hostname, port } = new URL(cluster.server);
    const options = {
      hostname,
      port,
      path,
      localAddress: this.#localAddress,
      method: body ? 'POST' : 'GET',
      headers: { 'content-type': 'application/json' },
      ...credentialsOf(kubeconfig),
    };
    return exchange(options, body && JSON.stringify(body)).catch((error: unknown) => {
      this.#turn = turn + 1;
      throw error;
    });
  }
}

/** Returns the options of TLS for the API. All hosts of a kubeconfig have the same CA. */
export function credentialsOf({ clusters, users: [{ user }] }: Kubeconfig) {
  return {
    ca: atob(clusters[0]?.cluster['certificate-authority-data'] ?? ''),
    cert: atob(user['client-certificate-data']),
    key: atob(user['client-key-data']),
  };
}

/** The shop sends its status before it works, so only the last line tells of success. */
function linesOf(answer: string): string[] {
  const lines = answer.split('\n').filter((line) => line !== '');
  if (lines.pop() === 'done') return lines;
  throw new Error(`the shop's answer breaks off: ${answer.trim().slice(-200)}`);
}

async function exchange(options: RequestOptions, body?: string): Promise<string> {
  const signal = AbortSignal.timeout(DEADLINE_MS);
  const answer = await new Promise<IncomingMessage>((resolve, reject) => {
    request({ ...options, signal }, resolve)
      .on('error', reject)
      .end(body);
  });
  const content = await text(answer);
  if (answer.statusCode === 200 || answer.statusCode === 201) return content;
  const { statusCode: status } = answer;
  const error = new Error(`status ${status}: ${content.trim().slice(0, 200)}`);
  throw Object.assign(error, { status }) satisfies Refusal;
}
