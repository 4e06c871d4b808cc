/** Finds code of the product that removes a directory tree other than by `removeTree`. */

const REMOVE_TREE = 'src/lib/linux/remove-tree.ts';

const WITHOUT_NODE = 'a shell does it, also after this process has been killed';

/** The files that cannot call `removeTree`, each with the reason. */
const OWN_REMOVALS: Readonly<Record<string, string>> = {
  'src/cli/api/proxy.ts': WITHOUT_NODE,
  'src/faults/lease-script.ts': WITHOUT_NODE,
  'src/features/chaos/faults/pods/stress.ts': WITHOUT_NODE,
  'src/features/backups/node/backups/file-commands.ts':
    'removes paths that a pod has chosen, in a private mount that follows no link',
  'src/features/backups/node/common/fill-volume.ts':
    'empties a mounted volume through an open descriptor',
  'src/features/import/volumes/files/take-steps.ts': 'writes a script that runs in a container',
  'src/features/volumes/node/orphans.ts': 'only suggests a command to the operator',
  'src/sandbox/directory.ts': WITHOUT_NODE,
};

const REMOVALS = [
  // Node's functions, and their options if those are kept in a constant.
  /= \{[^;]*\b(?:recursive: true, force|force: true, recursive)\b/,
  /\b(?:rm|rmdir)(?:Sync)?\([^;]*?\brecursive\b/,
  // Programs, in a script or as a list of arguments.
  /\brm['",[\s]+(?:-[\w-]+['",\s]+)*(?:-[a-z]*r|--recursive)/i,
  /\bfind\b.*[ ']-delete\b/,
];

/**
 * Reports a file that removes a tree by itself but is not listed in OWN_REMOVALS, or that is listed
 * there but removes none.
 */
export function ownRemovalIn(file: string, text: string) {
  if (file === REMOVE_TREE) return undefined;
  const code = REMOVALS.map((removal) => removal.exec(text)?.[0]).find(Boolean);
  if ((code !== undefined) === file in OWN_REMOVALS) return undefined;
  const why = code
    ? `use removeTree of ${REMOVE_TREE}`
    : 'unused: remove it from scripts/lib/tree-removals.ts';
  return { file, imports: code ?? 'no removal', why };
}
