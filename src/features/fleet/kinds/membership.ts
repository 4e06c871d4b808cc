/** What the `skein fleet` commands for joining and leaving ask of their node, and its answers. */

import type { Labels } from './messages.ts';
import type { ServiceSharing } from './names.ts';

export type TokenOrder = {
  readonly ttlSeconds: number;
  readonly uses: number;
  readonly addresses?: readonly string[] | undefined;
  readonly site?: string | undefined;
  readonly labels?: Labels | undefined;
};

export type TokenRow = Pick<TokenOrder, 'site' | 'labels'> & {
  readonly id: string;
  readonly expires: string;
  readonly uses: string;
};

/**
 * The rights of the hub at a site. Without `role` it has all rights, or with `namespaces` the
 * rights that applications need in those namespaces.
 */
export type Grant = {
  readonly role?: string | undefined;
  readonly namespaces?: readonly string[] | undefined;
};

export type JoinOrder = Grant &
  Pick<TokenOrder, 'site' | 'labels' | 'addresses'> & {
    /** Not needed if the cluster has already joined. */
    readonly token?: string | undefined;
    /** The ClusterRole of the hub's users. */
    readonly access?: string | undefined;
    readonly services?: ServiceSharing | undefined;
  };

export type AcceptOrder = {
  readonly site: string;
  readonly key?: string | undefined;
  readonly labels?: Labels | undefined;
};

export type HubRotationOrder = { readonly action: 'start' | 'finish' | 'revoke' };

/** Sentences for the user. */
export type Outcome = { readonly lines: readonly string[] };

/** Each is served at `POST /fleet/membership/<name>` of the control socket. */
export type MembershipCommands = {
  token(order: TokenOrder): Promise<Outcome & { readonly token: string }>;
  tokens(order: object): Promise<{ readonly tokens: readonly TokenRow[] }>;
  withdraw(order: { readonly id: string }): Promise<Outcome>;
  announce(order: { readonly addresses: readonly string[] }): Promise<Outcome>;
  revoke(order: { readonly site: string }): Promise<Outcome>;
  accept(order: AcceptOrder): Promise<Outcome>;
  readmit(order: object): Promise<Outcome>;
  join(order: JoinOrder): Promise<Outcome>;
  /** `pending`: how many sites may still trust a former key. */
  rotateHub(order: HubRotationOrder): Promise<Outcome & { readonly pending: number }>;
  rotateSite(order: object): Promise<Outcome>;
  leave(order: object): Promise<Outcome>;
};

export const MEMBERSHIP_PATH = '/fleet/membership/';
