/**
 * What the help and the shell completion know of a command, beyond its declaration. It is kept apart
 * from the declaration so that `skein status` and a running node do not load it.
 */

/** The headings of `skein --help`, in their order. */
export const GROUPS = {
  start: 'Get started',
  inspect: 'Inspect and troubleshoot',
  workloads: 'Images, manifests and volumes',
  cluster: 'Manage clusters',
  recovery: 'Back up and recover',
  machine: 'Manage this machine',
  testing: 'Try and test',
  other: 'Other commands',
} as const;

/**
 * The source of the names that the shell offers for a word: a resource as kubectl spells it, such
 * as `nodes`; `:kind` for the cluster's resources; or `:name` for the objects of the kind in the
 * preceding argument. A command with `:name` also takes `<kind>/<name>` as one word.
 */
export type NameSource = string;

export type CommandHelp = {
  /** The command's line in its parent's help. */
  readonly summary: string;
  /** The heading above that line; at the top level one of `GROUPS`. Default: "Commands". */
  readonly group?: string;
  /**
   * Example command lines, keyed by their purpose. Default: one example from each of the first
   * subcommands.
   */
  readonly examples?: Readonly<Record<string, string>>;
  /**
   * What completes each argument, in order. Default: file names, if the argument's name stands for
   * a file.
   */
  readonly argumentNames?: readonly NameSource[];
  /** What completes the value of each flag, keyed by the long flag. */
  readonly flagNames?: Readonly<Record<string, NameSource>>;
};

/**
 * Keyed by the words after `skein`, such as `token create`. The help lists commands in this order.
 */
export type HelpTable = Readonly<Record<string, CommandHelp>>;
