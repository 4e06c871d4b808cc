/**
 * Answers a site's hello, and keeps the hub's half of the ratchet, which tells a site from a copy
 * that has the same key. See "The ratchet" in ../README.md.
 */

import type { ControllerContext } from '../../../../../../agents/cluster/common/controller.ts';
import type { FleetConnection, FleetTransport } from '../../../../../contracts/fleet-transport.ts';
import { SkeinError } from '../../../../../lib/errors.ts';
import { VERSION } from '../../../../../lib/version.ts';
import type { RatchetPosition } from '../../../kinds/site.ts';
import {
  COPY_DETECTED,
  type Hello,
  METHODS,
  PROTOCOLS,
  type Refusal,
  refusal,
  type Ticket,
  UNKNOWN_SITE,
  type Welcome,
} from '../wire/protocol.ts';
import { lineageOf } from '../wire/succession.ts';
import { readmissionFault } from './decide-readmission.ts';
import { acceptCommand, compareRatchet } from './decide-site.ts';
import type { HubHistory } from './hub-history.ts';
import type { HubKey } from './hub-key.ts';
import { laterLabelsIn, type Receipt } from './receipt.ts';
import { RefusalEvents } from './refusal-events.ts';
import { replaceSiteKey, standingOf } from './site-keys.ts';
import type { SitePeer } from './site-peer.ts';
import type { SiteTable } from './site-table.ts';

type AdmissionComponents = Pick<ControllerContext, 'client' | 'clock' | 'events'> & {
  readonly table: SiteTable;
  readonly history: HubHistory;
  readonly transport: FleetTransport;
  readonly hubKey: HubKey;
};

/**
 * How long the hub waits for the connected process to answer a challenge. A site's new leader is
 * delayed this long if its predecessor has died.
 */
const CHALLENGE_MS = 5000;
/**
 * `status.copy` records only one refused copy. Another copy can replace it only after the recorded
 * one has not called for this long.
 */
const COPY_SILENT_MS = 360_000;

const ticketText = (site: string, key: string, { count, mark }: RatchetPosition): string =>
  `skein fleet ticket\n${site}\n${key}\n${count}\n${mark}`;

const tooOften = () =>
  new SkeinError('overloaded', 'this site connects too often', { retryable: true });

export class Admission {
  readonly #components: AdmissionComponents;
  readonly #formerSites: RefusalEvents;

  constructor(components: AdmissionComponents) {
    this.#components = components;
    this.#formerSites = new RefusalEvents(components, UNKNOWN_SITE);
  }

  /**
   * Admits or refuses a site. After a Welcome, `connection` is the site's connection. An ordinary
   * hello causes no write.
   */
  async hello(
    connection: FleetConnection,
    sent: Hello,
    signal: AbortSignal,
  ): Promise<Welcome | Refusal> {
    const { table, history, transport } = this.#components;
    const { site: name } = sent;
    const protocol = PROTOCOLS.findLast((one) => sent.protocols.includes(one));
    if (protocol === undefined) {
      const message = `The hub runs ${VERSION} and the site ${sent.version}, which have no protocol in common; upgrade the older one.`;
      return refusal('VersionUnsupported', message);
    }
    const lineage = await lineageOf(transport, connection.peerId, sent.successions);
    const standing = () => standingOf(table.site(name), lineage);
    const hello = { ...sent, ticket: await this.#verifiedTicket(sent, lineage) };
    const receipt = await history.learnFrom(sent.receipt);
    const peer = standing() === 'unknown' ? undefined : table.peer(name);
    if (peer === undefined) return this.#refuseUnknown(hello, connection.peerId);
    if (peer.throttleMs(standing() === 'retired' ? 'retiredHellos' : 'hellos') > 0)
      throw tooOften();
    const position = () => table.site(name)?.status?.ratchet;
    const compare = () => (standing() === 'retired' ? 'copy' : compareRatchet(position(), hello));
    const { session } = peer;
    if (session && session.instance !== hello.instance && compare() !== 'copy') {
      // Another process is connected as this site, so ask it to advance the ratchet. If it still
      // leads a cluster, that voids the caller's ticket. A deposed or dead leader cannot do so.
      const options = { deadlineMs: CHALLENGE_MS, signal };
      await session.connection.request(METHODS.challenge, {}, options).catch(() => undefined);
    }
    return table.locked(name, async () => {
      if (table.peer(name) !== peer) return this.#refuseUnknown(hello, connection.peerId);
      const verdict = compare();
      // Adopt a rotated key before the readmission check, so that a restored hub retires the site's
      // old key before it admits anyone.
      if (verdict !== 'copy' && standing() === 'successor')
        await this.#adoptKey(name, connection.peerId);
      const doubt = await this.#checkReadmission(name, receipt, verdict === 'ahead');
      if (doubt !== undefined) return doubt;
      if (verdict === 'copy') {
        const key = standing() === 'retired' && { key: connection.peerId };
        return this.#refuseCopy(peer, hello, { address: connection.remoteAddress, ...key });
      }
      if (verdict === 'ahead' && hello.ticket) {
        const { count, mark } = hello.ticket;
        await table.write(name, (status) => ({ ...status, ratchet: { count, mark } }));
      }
      await this.#recordWelcome(name);
      const ratchet = verdict === 'ahead' ? hello.ticket : position();
      const ticket = ratchet && (await this.#sign(name, connection.peerId, ratchet));
      signal.throwIfAborted();
      history.throwIfRestored();
      if (table.peer(name) !== peer) return this.#refuseUnknown(hello, connection.peerId);
      peer.connect(connection, hello, ratchet?.mark);
      const stored = table.site(name)?.status?.digests;
      const digests = Object.fromEntries(
        table.sections.keys().map((one) => [one, stored?.[one] ?? '']),
      );
      return { kind: 'welcome', protocol, ticket, digests };
    });
  }

  /** Moves the ratchet of a connected site to `mark`. */
  async step(name: string, mark: string): Promise<Ticket> {
    const { table } = this.#components;
    const peer = table.peer(name);
    const session = peer?.session;
    if (peer?.throttleMs('steps')) throw tooOften();
    return table.locked(name, async () => {
      const replaced = new SkeinError('not-admitted', 'the connection has been replaced');
      if (session === undefined || session !== peer?.session) throw replaced;
      const ratchet = { count: (table.site(name)?.status?.ratchet?.count ?? 0) + 1, mark };
      await table.write(name, (status) => {
        if (status.ratchet?.mark !== session.mark) throw replaced;
        return { ...status, ratchet };
      });
      session.mark = mark;
      return this.#sign(name, session.connection.peerId, ratchet);
    });
  }

  async #adoptKey(name: string, key: string): Promise<void> {
    const { client, events, table } = this.#components;
    const site = table.site(name);
    if (site === undefined) return;
    table.peer(name)?.disconnect('the site has replaced its key');
    await replaceSiteKey(client, site, key);
    events.event(site, 'Normal', 'KeyReplaced', `The site has replaced its key with ${key}.`);
  }

  /**
   * Clears the Site's readmission state, and records which key of the hub the site trusts. A site
   * dials only the key that it has stored, so its hello proves that it trusts no former key.
   */
  async #recordWelcome(name: string): Promise<void> {
    const { table, hubKey: own } = this.#components;
    const hubKey = own.successions.at(-1)?.to;
    const before = table.site(name)?.status ?? {};
    if (!before.readmission && !before.laterLabels && before.hubKey === hubKey) return;
    await table.write(name, ({ readmission: _, laterLabels: __, ...status }) => ({
      ...status,
      ...(hubKey && { hubKey }),
    }));
  }

  /** Refuses a site that a restored hub cannot vouch for. The caller holds the site's lock. */
  async #checkReadmission(
    name: string,
    receipt: Receipt | undefined,
    isAhead: boolean,
  ): Promise<Refusal | undefined> {
    const { table, history } = this.#components;
    const site = table.site(name);
    if (site === undefined) return undefined;
    const { ratchet, readmission } = site.status ?? {};
    // A ticket ahead of the stored position proves that the hub was restored. Not so if the Site
    // has no position: it was then created for a cluster that already had a ticket.
    if (isAhead && ratchet && !readmission) await history.markRestored();
    history.throwIfRestored();
    const laterLabels = laterLabelsIn(receipt, site);
    if (laterLabels) await table.write(name, (status) => ({ ...status, laterLabels }));
    const fault = readmissionFault(table.site(name) ?? site, 'site');
    return fault && refusal(fault.reason, fault.message);
  }

  async #sign(site: string, siteKey: string, position: RatchetPosition): Promise<Ticket> {
    const signature = await this.#components.hubKey.sign(ticketText(site, siteKey, position));
    return { ...position, signature };
  }

  /**
   * Returns the hello's ticket if this hub has signed it. The ticket may predate a key rotation on
   * either side, so the site's former keys are tried too. A former key of the hub counts only if
   * the ticket has the Site's current mark.
   */
  async #verifiedTicket(
    { site: name, ticket }: Hello,
    lineage: readonly string[],
  ): Promise<Ticket | undefined> {
    if (ticket === undefined) return undefined;
    const { hubKey, table } = this.#components;
    const site = table.site(name);
    const isConfirmed =
      site?.status?.ratchet?.mark === ticket.mark && lineage.includes(site.spec.key);
    for (const key of lineage) {
      const text = ticketText(name, key, ticket);
      if (await hubKey.hasSigned(text, ticket.signature)) return ticket;
      if (isConfirmed && (await hubKey.hasFormerlySigned(text, ticket.signature))) return ticket;
    }
    return undefined;
  }

  /** Refuses a caller that matches no Site. The answer does not reveal whether the name exists. */
  #refuseUnknown({ site: name, ticket }: Hello, key: string): Refusal {
    const why = `The hub has no Site ${name} with this key: it was revoked, or joined after the backup that the hub was restored from`;
    if (ticket !== undefined) {
      const remedy = `unless it was revoked, run "skein fleet accept ${name} --key ${key}".`;
      this.#formerSites.maybeRecord(name, key, `${why}; ${remedy}`);
    }
    return refusal(UNKNOWN_SITE, `${why}; join with a new token, or run "skein fleet leave".`);
  }

  /**
   * Refuses a copy of the site. It is recorded in `status.copy`, which makes the Site unhealthy,
   * only if the hello has `isCopy`. Any other caller may just be a deposed leader of the real site.
   */
  async #refuseCopy(
    peer: SitePeer,
    { site, isCopy, nextMark: mark }: Hello,
    caller: { readonly address: string; readonly key?: string },
  ): Promise<Refusal> {
    const { table } = this.#components;
    const known = table.site(site)?.status?.copy;
    if (
      isCopy &&
      mark &&
      (!known || known.mark === mark || peer.facts.copyAgeMs > COPY_SILENT_MS)
    ) {
      peer.noteCopy();
      if (known?.mark !== mark || known.key !== caller.key)
        await table.write(site, (status) => ({ ...status, copy: { mark, ...caller } }));
    }
    const remedy = `if this cluster is the real site, run "${acceptCommand(site, caller.key)}" at the hub, and otherwise "skein fleet leave" here.`;
    return refusal(
      COPY_DETECTED,
      `This cluster was restored or copied, or a copy has connected in its place; ${remedy}`,
    );
  }
}
