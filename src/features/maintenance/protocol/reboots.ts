/** What the leader and a node say to each other about a reboot. */

export type RebootReport = {
  readonly bootId: string;
  /** True while /run/reboot-required exists. */
  readonly isRequired: boolean;
  /** Why the node cannot reboot its machine. */
  readonly refusal?: string;
};

/** Only asks for the report, unless the machine is still in the boot `endBoot`. It may be repeated. */
export type RebootOrder = { readonly endBoot?: string };
