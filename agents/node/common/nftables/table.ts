/** The content of an nftables table, as data. Texts are in the syntax of nft(8). */

export type NftTable = {
  readonly family: 'ip' | 'ip6' | 'inet' | 'netdev';
  readonly name: string;
};

export type NftSet = {
  readonly name: string;
  /** `{ type ipv4_addr; }`; with ` : ` in its type, the set is a map. */
  readonly definition: string;
};

export type NftChain = {
  readonly name: string;
  /**
   * Set only for a base chain, such as `type filter hook forward priority filter`. The chain's
   * policy is accept.
   */
  readonly hook?: string;
  readonly rules: readonly string[];
};

/** An element of a set, or with a `value`, of a map. */
export type NftElement = { readonly set: string; readonly key: string; readonly value?: string };

/** The sets, chains and elements that one owner needs. */
export type Fragment = {
  readonly sets: readonly NftSet[];
  readonly chains: readonly NftChain[];
  readonly elements: readonly NftElement[];
};

/** New fragments by owner; undefined removes an owner. */
export type FragmentChanges = ReadonlyMap<string, Fragment | undefined>;

/** A table as commands name it: `ip skein`. */
export const tableId = ({ family, name }: NftTable): string => `${family} ${name}`;

/** The operand that matches each of one or more values: the value itself, or an anonymous set. */
export function anyOf(values: readonly string[]): string {
  return values.length === 1 ? String(values[0]) : `{ ${values.join(', ')} }`;
}
