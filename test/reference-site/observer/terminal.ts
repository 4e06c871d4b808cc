/** What an operator can learn from Skein: its commands on the replicas, and the office's alerts. */

import { readFile } from 'node:fs/promises';
import type { Problem, View } from './blame.ts';
import { type Alert, firing, isHeartbeat, type Signs } from './signs.ts';

type Output = { readonly code: number; readonly stdout: string; readonly stderr: string };

export type TerminalComponents = {
  /** The replicas on which Skein runs now. */
  running(): Promise<string[]>;
  /** Runs a line of shell as root on a host, with `skein` and kubectl set up. */
  shell(host: string, line: string): Promise<Output>;
  readonly alertsFile: string;
};

const DARK = ['no replica runs, which the missing heartbeat tells'];

/** What `skein why` says while the process starts. That is a cause, but not for long. */
const NOT_UP = /no Skein process answers/;
const NOT_UP_IN_A_ROW_MAX = 3;

/** A report on the last ten minutes neither tells of an outage nor breaks the silence. */
const isCurrent = (text: string): boolean =>
  !/The leader changed \d+ times in 10 minutes/.test(text);

export class Terminal {
  readonly #site: TerminalComponents;
  readonly #notUpInARow = new Map<string, number>();
  #avoided: string | undefined;

  constructor(site: TerminalComponents) {
    this.#site = site;
  }

  /** No command runs on `machine` from now on, since it is broken. Undefined ends that. */
  avoid(machine: string | undefined): void {
    this.#avoided = machine;
  }

  /** Returns what the commands say at each replica that runs. Rejects if one gives no answer. */
  async views(): Promise<View[]> {
    const hosts = (await this.#site.running()).filter((host) => host !== this.#avoided);
    return Promise.all(hosts.map((host) => this.#viewAt(host)));
  }

  /** Returns the signs at each replica that runs. Rejects if one gives no answer. */
  async signs(): Promise<Signs[]> {
    const views = await this.views();
    if (views.length === 0) {
      return [{ 'skein status --check': DARK, 'skein why': DARK, alerts: DARK }];
    }
    const alerts = await this.alerts();
    return views.map(({ host, faults, problems }) => ({
      'skein status --check': faults.map((line) => `${host}: ${line}`),
      'skein why': problems.map(({ reason, cause }) => `${reason}: ${cause}`),
      alerts,
    }));
  }

  /** Describes the alerts that fire. */
  async alerts(): Promise<string[]> {
    return firing(await this.#received()).filter(isCurrent);
  }

  /** Counts the heartbeats that have reached the office. */
  async heartbeats(): Promise<number> {
    return (await this.#received()).filter(isHeartbeat).length;
  }

  /**
   * Runs the first command of the most urgent problem as it is printed, at a terminal that answers
   * yes. Resolves with the command; rejects if there is none, or if it fails.
   */
  async followRemedy(): Promise<string> {
    const [host] = await this.#site.running();
    if (host === undefined) throw new Error('no replica runs');
    const [problem] = await this.#problems(host);
    const command = problem?.remedies.find((remedy) => remedy.command)?.command;
    if (!command) throw new Error(`skein why names no command: ${problem?.cause ?? 'no problem'}`);
    const typed = `echo yes | script -qec '${command.replaceAll("'", "'\\''")}' /dev/null`;
    const { code, stdout } = await this.#site.shell(host, typed);
    if (code !== 0) throw new Error(`the remedy "${command}" exits with ${code}: ${stdout}`);
    return command;
  }

  async #viewAt(host: string): Promise<View> {
    const [{ code, stdout, stderr }, problems] = await Promise.all([
      this.#site.shell(host, 'skein status --check'),
      this.#problems(host),
    ]);
    const faults = stdout.match(/^(WARN|FAIL).*/gm) ?? [stderr];
    return { host, faults: code === 0 ? [] : faults, problems };
  }

  async #received(): Promise<Alert[]> {
    // The last line may be incomplete.
    const lines = (await readFile(this.#site.alertsFile, 'utf8')).split('\n').slice(0, -1);
    return lines.map((line) => JSON.parse(line) as Alert);
  }

  async #problems(host: string): Promise<Problem[]> {
    const { stdout, stderr } = await this.#site.shell(host, 'skein why -o json');
    const inARow = NOT_UP.test(stderr) ? (this.#notUpInARow.get(host) ?? 0) + 1 : 0;
    this.#notUpInARow.set(host, inARow);
    if (inARow > 0 && inARow <= NOT_UP_IN_A_ROW_MAX)
      return [
        { subject: { kind: 'Node', name: host }, reason: 'NotUp', cause: stderr, remedies: [] },
      ];
    if (stdout === '') throw new Error(`skein why on ${host} gives no answer: ${stderr}`);
    const { problems } = JSON.parse(stdout) as { problems: Problem[] };
    return problems.filter(({ cause }) => isCurrent(cause));
  }
}
