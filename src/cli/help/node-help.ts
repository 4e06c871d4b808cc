/** The help of the commands that set up, change and inspect a cluster. */

import { GROUPS, type HelpTable } from '../../extension/command-help.ts';

export const NODE_HELP: HelpTable = {
  up: {
    summary: 'run this machine as a node',
    group: GROUPS.start,
    examples: {
      'Create a cluster, or return to it': 'sudo skein up',
      'Run the node as a systemd service': 'sudo skein up --service',
    },
  },
  join: {
    summary: 'add this machine to an existing cluster',
    group: GROUPS.start,
    examples: {
      'Join with a token that a member has created': 'sudo skein join "$TOKEN"',
      'Join as a witness, which only votes': 'skein join --witness "$TOKEN"',
    },
  },
  kubeconfig: {
    summary: "print an administrator's kubeconfig",
    group: GROUPS.start,
    examples: {
      'Add this cluster to your ~/.kube/config': 'sudo skein kubeconfig --merge',
      'Write a kubeconfig for another machine':
        'sudo skein kubeconfig --server https://api.example.com:6443 > shop.yaml',
    },
  },
  ui: {
    summary: 'log in to the web console',
    group: GROUPS.start,
    examples: {
      'On a node, as the administrator, also without a quorum': 'sudo skein ui',
      'From another machine, as the user of a kubeconfig': 'skein ui --context shop',
      'Save the CA that signs the certificates of all nodes': 'skein ui --ca > skein-ca.crt',
    },
  },
  status: {
    summary: "show the cluster's members and health",
    group: GROUPS.inspect,
    flagNames: { '--paths': 'nodes' },
    examples: {
      'Ask the node of this machine': 'sudo skein status',
      'Check a cluster from a monitoring script': 'skein status --context shop --check -o json',
    },
  },
  why: {
    summary: 'name the cause of a problem, and its remedy',
    group: GROUPS.inspect,
    argumentNames: [':kind', ':name'],
    examples: {
      'List all that is wrong now, the most urgent first': 'skein why',
      'Explain an object of any kind': 'skein why pod web-0 -n shop',
      'Use a short name, as with kubectl': 'skein why svc/web',
      'See why the leader changed': 'skein why leader',
      'At a hub, list what is wrong at one of its sites': 'skein why --site shop-7',
    },
  },
  'why connection': {
    summary: 'explain why a connection is allowed or refused',
    argumentNames: ['pods'],
    examples: {
      "To a pod, or else a Service, of the pod's namespace": 'skein why connection web-0 db:5432',
      'Between namespaces, to a named port': 'skein why connection shop/web-0 data/db-0:postgres',
      'Over UDP': 'skein why connection web-0 kube-dns.kube-system:53/udp',
      'To an address': "skein why connection web-0 '[2001:db8::1]:443'",
    },
  },
  'what-if': {
    summary: 'forecast which workloads stop if a machine dies',
    group: GROUPS.inspect,
    argumentNames: ['nodes'],
    examples: {
      'For each machine, list what would stop, and for how long': 'skein what-if',
      'Ask about one machine': 'skein what-if node2',
      'Get the forecast for a pipeline': 'skein what-if -o json',
    },
  },
  doctor: {
    summary: 'check this machine, and print remedies',
    group: GROUPS.inspect,
    examples: { 'Check a machine, also before its first start': 'sudo skein doctor' },
  },
  actors: {
    summary: "show a node's controllers and agents",
    group: GROUPS.inspect,
    examples: { 'Find a controller that restarts or falls behind': 'sudo skein actors' },
  },
  image: {
    summary: 'list, load and remove container images',
    group: GROUPS.workloads,
  },
  'image list': {
    summary: 'list the images of all nodes',
    examples: {
      'List the images whose name contains nginx': 'skein image list nginx',
      'List the images that are never collected': 'skein image list --pinned',
    },
  },
  'image load': {
    summary: 'load images without a registry',
    examples: {
      'Load an image from Docker': 'docker save app:1 | sudo skein image load -',
      'Load an archive, and copy it to every node now': 'sudo skein image load app.tar --all-nodes',
    },
  },
  'image remove': {
    summary: 'unpin images, and remove them from every node',
    examples: { 'Remove an image that you have loaded': 'sudo skein image remove app:1' },
  },
  manifests: {
    summary: 'show the state of the files in the manifests folders',
    group: GROUPS.workloads,
    examples: { 'See whether each file is applied': 'skein manifests' },
  },
  token: {
    summary: 'manage join tokens and the service account key',
    group: GROUPS.cluster,
  },
  'token create': {
    summary: 'print a new join token',
    examples: {
      'Create a token that is valid for an hour': 'sudo skein token create --ttl 1h',
      'Admit only untrusted workers': 'sudo skein token create --role worker',
    },
  },
  'token list': {
    summary: 'list the valid join tokens',
    examples: { 'See the ids of the tokens, and when they expire': 'sudo skein token list' },
  },
  'token revoke': {
    summary: 'revoke a join token',
    examples: { 'Revoke a token by its id in the list': 'sudo skein token revoke "$ID"' },
  },
  'token rotate-key': {
    summary: 'sign service account tokens with a new key',
    examples: {
      'Replace the key, and end all earlier tokens': 'sudo skein token rotate-key --revoke',
    },
  },
  remove: {
    summary: 'remove another node or a witness from the cluster',
    group: GROUPS.cluster,
    argumentNames: ['nodes'],
    examples: {
      'Remove a node that is drained or lost': 'sudo skein remove node3',
      'Remove a stolen machine': 'sudo skein remove node3 --compromised',
    },
  },
  witness: {
    summary: 'manage witnesses, which vote but run no pods',
    group: GROUPS.cluster,
  },
  'witness list': {
    summary: 'on a witness: list the clusters that it serves',
    examples: { 'See whether the witness reaches its clusters': 'sudo skein witness list' },
  },
  'witness leave': {
    summary: 'on a witness: leave one cluster',
    examples: { 'Leave a site, given by its id in the list': 'sudo skein witness leave "$SITE"' },
  },
  'witness add': {
    summary: 'on a node: admit a witness that cannot dial it',
    examples: {
      'Use the address and peer id that the witness has printed':
        'sudo skein witness add "$ADDRESS" "$PEER"',
    },
  },
  network: {
    summary: 'change the address ranges of pods and Services',
    group: GROUPS.cluster,
  },
  'network add-family': {
    summary: 'add IPv6 or IPv4 to the cluster',
    examples: {
      'Add the missing family, with its default ranges': 'sudo skein network add-family --yes',
    },
  },
  'network add-range': {
    summary: 'add addresses for the pods of further nodes',
    examples: { 'Make room for more nodes': 'skein network add-range 10.245.0.0/16' },
  },
  secrets: {
    summary: 'manage the encryption of Secrets',
    group: GROUPS.cluster,
  },
  'secrets status': {
    summary: 'show what is encrypted with which key',
    examples: {
      'See whether a node still has data under an older key': 'sudo skein secrets status',
    },
  },
  'secrets rotate': {
    summary: 'encrypt with a new data key',
    examples: {
      'Replace the data key': 'sudo skein secrets rotate',
      'Also encrypt ConfigMaps from now on': 'sudo skein secrets rotate --kinds secrets,configmaps',
    },
  },
  'secrets enable': {
    summary: 'encrypt Secrets',
    examples: { 'Encrypt Secrets, and wait for all nodes': 'sudo skein secrets enable' },
  },
  'secrets disable': {
    summary: 'store Secrets unencrypted',
    examples: { 'Turn the encryption off': 'sudo skein secrets disable --yes' },
  },
  'secrets key': {
    summary: 'print the cluster key',
    examples: {
      'Save the key, to keep it apart from the backups': 'sudo skein secrets key > cluster.key',
    },
  },
  rotate: {
    summary: "replace the cluster's CA and keys",
    group: GROUPS.cluster,
    examples: {
      'Replace them, and trust the old ones for a week': 'sudo skein rotate --grace 7d',
      'Replace keys that are in the wrong hands': 'sudo skein rotate --revoke',
    },
  },
  service: {
    summary: 'print the systemd unit of a node',
    group: GROUPS.machine,
    examples: { 'Save the unit': 'skein service > skein.service' },
  },
  reset: {
    summary: 'make this machine forget its cluster',
    group: GROUPS.machine,
    examples: {
      "Delete the node's containers, network and data": 'sudo skein reset --yes',
      'Keep its pods and volumes, to join again': 'sudo skein reset --yes --keep-pods',
    },
  },
  uninstall: {
    summary: 'leave the cluster, and clear this machine',
    group: GROUPS.machine,
    examples: {
      'Remove the node, after a question': 'sudo skein uninstall',
      'Stop the node, so that it can return later': 'sudo skein uninstall --keep-data',
    },
  },
  version: {
    summary: 'print the versions of this command and the cluster',
    group: GROUPS.other,
    examples: {
      'Print both versions': 'skein version',
      'Ask no cluster': 'skein version --client -o json',
    },
  },
  completion: {
    summary: 'print the completion script for a shell',
    group: GROUPS.other,
    examples: {
      'Bash, now or in ~/.bashrc': 'eval "$(skein completion bash)"',
      'Zsh, now or in ~/.zshrc after compinit': 'eval "$(skein completion zsh)"',
      'Fish, now or in ~/.config/fish/config.fish': 'skein completion fish | source',
    },
  },
};
