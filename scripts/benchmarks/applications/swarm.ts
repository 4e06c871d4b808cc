/**
 * Docker Swarm on the hosts of a lab, with a manager on each. It has a dockerd of its own, because
 * Swarm refuses the `--live-restore` of the lab's.
 */

import { cgroupOf } from '../../../src/lab/host.ts';
import type { LabCluster } from '../../../src/lab/index.ts';
import { hostOf } from '../../../src/lab/plan.ts';
import { loadLab } from '../../../src/lab/state.ts';
import { waitFor } from '../../../test/e2e/support/cluster.ts';
import { firstSuccess, getsPage } from './clients.ts';
import type { SwarmCut, Victim } from './table.ts';
import { WEB } from './workloads.ts';

const SOCKET = '--host=unix:///run/swarm.sock';
const DOCKERD = [
  ...['dockerd', SOCKET, '--pidfile=/run/swarm.pid', '--exec-root=/run/swarm'],
  ...['--data-root=/var/lib/docker/swarm-peer', '--bridge=none', '--iptables=false'],
];
const RETURN_DEADLINE_MS = 120_000;

export class Swarm {
  readonly #cluster: LabCluster;
  readonly #hosts: readonly string[];

  private constructor(cluster: LabCluster) {
    this.#cluster = cluster;
    this.#hosts = cluster.machines;
  }

  /** Restarts the hosts without Skein, and runs the web server of `archive` as a service. */
  static async start(cluster: LabCluster, archive: string): Promise<Swarm> {
    const swarm = new Swarm(cluster);
    const [first = '', ...others] = swarm.#hosts;
    for (const host of swarm.#hosts) await cluster.kill(host, true);
    for (const host of swarm.#hosts) {
      await swarm.#boot(host);
      await swarm.#docker(host, 'load', '--input', archive);
    }
    const address = cluster.address(first);
    await swarm.#docker(first, 'swarm', 'init', `--advertise-addr=${address}`);
    const token = await swarm.#docker(first, 'swarm', 'join-token', '--quiet', 'manager');
    for (const host of others)
      await swarm.#docker(host, 'swarm', 'join', '--token', token, address);
    // Swarm tries to pull an image before each start, unless the image is named by its id.
    const id = await swarm.#docker(first, 'image', 'inspect', '--format={{.Id}}', WEB.image);
    const flags = ['--detach', '--no-resolve-image', '--network=host', `--name=${WEB.name}`];
    await swarm.#docker(first, 'service', 'create', ...flags, id);
    return swarm;
  }

  /** Returns the product's name and version. */
  async name(): Promise<string> {
    const [host = ''] = this.#hosts;
    const version = await this.#docker(host, 'version', '--format={{.Server.Version}}');
    return `Swarm ${version.replace(/\+.*/, '')}`;
  }

  /** Moves the service to the victim, cuts its power, and starts it again once the service is back. */
  async cut(victim: Victim): Promise<SwarmCut> {
    const leader = await this.#leaderOfAll();
    const serving = await waitFor("Swarm's service", () => this.#servingAmong(this.#hosts));
    const followers = this.#hosts.filter((host) => host !== leader);
    const [follower = ''] = followers.includes(serving) ? [serving] : followers;
    const host = victim === 'leader' ? leader : follower;
    const survivors = this.#hosts.filter((other) => other !== host);
    if (serving !== host) await this.#moveService(host, survivors);
    if (await this.#servingAmong(survivors)) throw new Error('Swarm runs a second replica');

    const cutMs = performance.now();
    await this.#cluster.kill(host, true);
    const answers = async () => (await this.#servingAmong(survivors)) !== undefined;
    const webMs = (await firstSuccess("Swarm's service", answers)) - cutMs;
    await this.#boot(host);
    return { victim, webMs };
  }

  async #moveService(host: string, others: readonly string[]): Promise<void> {
    const setOthers = async (availability: 'drain' | 'active') => {
      for (const other of others) {
        await this.#docker(host, 'node', 'update', `--availability=${availability}`, other);
      }
    };
    await setOthers('drain');
    await waitFor(`Swarm's service on ${host}`, () => this.#servingAmong([host]));
    await setOthers('active');
  }

  /** Waits until every manager sees all nodes ready and the same leader, and returns that leader. */
  #leaderOfAll(): Promise<string> {
    const format = '--format={{.Hostname}} {{.Status}} {{.ManagerStatus}}';
    const probe = async () => {
      const views = await Promise.all(
        this.#hosts.map((host) => this.#docker(host, 'node', 'ls', format)),
      );
      const [view = ''] = views;
      const sound = view.match(/ Ready (Leader|Reachable)$/gm)?.length;
      if (new Set(views).size > 1 || sound !== this.#hosts.length) throw new Error(view);
      return /^(\S+) Ready Leader$/m.exec(view)?.[1];
    };
    return waitFor("Swarm's managers", probe, RETURN_DEADLINE_MS);
  }

  async #servingAmong(hosts: readonly string[]): Promise<string | undefined> {
    const answers = await Promise.all(
      hosts.map((host) => getsPage(this.#cluster.address(host), WEB.port)),
    );
    return hosts[answers.indexOf(true)];
  }

  /** The daemon ends with its host. */
  async #boot(host: string): Promise<void> {
    await this.#cluster.bootHost(host);
    const { plan } = await loadLab(this.#cluster.name);
    const command = [...DOCKERD, `--cgroup-parent=${cgroupOf(plan, hostOf(plan, host))}`];
    const log = `${this.#cluster.directory(host)}/swarm.log`;
    await this.#cluster.onHost(host, ['sh', '-c', '"$@" >> "$0" 2>&1 &', log, ...command]);
    await waitFor(`Swarm's dockerd on ${host}`, () => this.#docker(host, 'version'));
  }

  async #docker(host: string, ...args: string[]): Promise<string> {
    return (await this.#cluster.onHost(host, ['docker', SOCKET, ...args])).trim();
  }
}
