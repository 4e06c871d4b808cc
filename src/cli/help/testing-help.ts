/** The help of `skein sandbox` and `skein lab`. */

import { GROUPS, type HelpTable } from '../../extension/command-help.ts';

export const TESTING_HELP: HelpTable = {
  sandbox: {
    summary: 'run a cluster with simulated pods, without root',
    group: GROUPS.testing,
    examples: {
      'Run a sandbox until Ctrl-C': 'skein sandbox',
      'Use it in another terminal': 'export KUBECONFIG="$(skein sandbox wait)"',
    },
  },
  'sandbox run': {
    summary: 'run a command against a new sandbox',
    examples: { 'Give a test suite a cluster of its own': 'skein sandbox run go test ./...' },
  },
  'sandbox wait': {
    summary: "wait for a sandbox, and print its kubeconfig's path",
    examples: { 'Point kubectl at the sandbox': 'export KUBECONFIG="$(skein sandbox wait)"' },
  },
  'sandbox status': {
    summary: "show the nodes and the console's link",
    examples: { 'See which node leads': 'skein sandbox status' },
  },
  'sandbox kill': {
    summary: 'kill a node',
    argumentNames: ['nodes'],
    examples: { 'Kill the leader': 'skein sandbox kill' },
  },
  'sandbox start': {
    summary: 'start killed nodes again',
    argumentNames: ['nodes'],
    examples: { 'Start all killed nodes': 'skein sandbox start' },
  },
  lab: {
    summary: 'run a cluster of real hosts on one machine',
    group: GROUPS.testing,
  },
  'lab up': {
    summary: 'start a lab, or its missing parts',
    group: 'Run a lab',
    examples: {
      'Start three hosts': 'sudo skein lab up',
      'Start a second lab, of two nodes and a witness':
        'sudo skein lab up --name pair --nodes 2 --witness',
    },
  },
  'lab add': {
    summary: 'give a running lab a further host',
    group: 'Run a lab',
    examples: {
      'Add a node': 'sudo skein lab add',
      'Add an untrusted worker': 'sudo skein lab add --worker',
    },
  },
  'lab status': {
    summary: 'show what runs on each host',
    group: 'Run a lab',
    examples: { 'See the leader, and the faults that last': 'sudo skein lab status' },
  },
  'lab down': {
    summary: 'stop a lab, and remove all that it created',
    group: 'Run a lab',
    examples: { 'Remove the default lab': 'sudo skein lab down' },
  },
  'lab start': {
    summary: 'start whatever is stopped on a host',
    group: 'Run a lab',
    argumentNames: ['nodes'],
    examples: { 'Bring a killed host back': 'sudo skein lab start node2' },
  },
  'lab stop': {
    summary: "stop a host's Skein process gracefully",
    group: 'Run a lab',
    argumentNames: ['nodes'],
    examples: { 'Stop one node': 'sudo skein lab stop node2' },
  },
  'lab hollow': {
    summary: 'add workers without containers',
    group: 'Run a lab',
    examples: { 'Grow the lab to 500 hollow workers': 'sudo skein lab hollow --nodes 500' },
  },
  'lab hollow kill': {
    summary: 'kill hollow workers',
    examples: { 'Cut the power of a zone': 'sudo skein lab hollow kill zone-b --whole-host' },
  },
  'lab hollow start': {
    summary: 'start killed hollow workers',
    examples: { 'Start all of them at once': 'sudo skein lab hollow start all' },
  },
  'lab hollow cut': {
    summary: 'cut hollow workers off from the cluster',
    examples: { 'Cut off ten workers': 'sudo skein lab hollow cut hollow1-10' },
  },
  'lab hollow heal': {
    summary: 'end the cuts of hollow workers',
    examples: { 'Connect all of them again': 'sudo skein lab hollow heal all' },
  },
  'lab kubeconfig': {
    summary: 'print a kubeconfig with a context for each host',
    group: 'Use its hosts',
    examples: { 'Save a copy for your own user': 'sudo skein lab kubeconfig > lab.yaml' },
  },
  'lab load-image': {
    summary: 'put an image on every host',
    group: 'Use its hosts',
    examples: { 'Load an archive of docker save': 'sudo skein lab load-image app.tar' },
  },
  'lab exec': {
    summary: 'run a command or a shell on a host',
    group: 'Use its hosts',
    argumentNames: ['nodes'],
    examples: { "List a host's containers": 'sudo skein lab exec node1 docker ps' },
  },
  'lab logs': {
    summary: "print the log of a host's Skein process",
    group: 'Use its hosts',
    argumentNames: ['nodes'],
    examples: { 'Follow a log': 'sudo skein lab logs node1 -f' },
  },
  'lab kill': {
    summary: "kill a host's Skein process, or the whole host",
    group: 'Inject faults',
    argumentNames: ['nodes'],
    examples: {
      "Kill the leader's process": 'sudo skein lab kill leader',
      'Kill a host with its containers': 'sudo skein lab kill node2 --whole-host',
    },
  },
  'lab pause': {
    summary: "freeze a host's Skein process",
    group: 'Inject faults',
    argumentNames: ['nodes'],
    examples: { 'Freeze the leader': 'sudo skein lab pause leader' },
  },
  'lab resume': {
    summary: 'resume a frozen Skein process',
    group: 'Inject faults',
    argumentNames: ['nodes'],
    examples: { 'Let a node go on': 'sudo skein lab resume node1' },
  },
  'lab stall': {
    summary: 'stop the main thread of a Skein process',
    group: 'Inject faults',
    argumentNames: ['nodes'],
    examples: { 'Stall the leader, whose consensus thread goes on': 'sudo skein lab stall leader' },
  },
  'lab cpu': {
    summary: 'limit a Skein process to a share of one core',
    group: 'Inject faults',
    argumentNames: ['nodes'],
    examples: { 'Leave the leader 3% of a core': 'sudo skein lab cpu leader 3' },
  },
  'lab exhaust-descriptors': {
    summary: 'leave a Skein process no free file descriptor',
    group: 'Inject faults',
    argumentNames: ['nodes'],
    examples: {
      'Keep a node from opening files and connections': 'sudo skein lab exhaust-descriptors node2',
    },
  },
  'lab disk': {
    summary: "break or repair a host's disk",
    group: 'Inject faults',
    argumentNames: ['nodes'],
    examples: {
      "Fill the leader's disk, in a lab with --faults": 'sudo skein lab disk leader full',
    },
  },
  'lab clock': {
    summary: "set a host's clock ahead or back",
    group: 'Inject faults',
    argumentNames: ['nodes'],
    examples: {
      'Set a clock back, in a lab with --faults': 'sudo skein lab clock node2 1h --behind',
    },
  },
  'lab cut': {
    summary: 'cut the link between two hosts',
    group: 'Inject faults',
    argumentNames: ['nodes', 'nodes'],
    examples: { 'Drop what node1 sends to node2': 'sudo skein lab cut node1 node2 --one-way' },
  },
  'lab isolate': {
    summary: 'cut a host off from all others',
    group: 'Inject faults',
    argumentNames: ['nodes'],
    examples: { 'Leave one node without a quorum': 'sudo skein lab isolate node3' },
  },
  'lab delay': {
    summary: 'delay the link between two hosts',
    group: 'Inject faults',
    argumentNames: ['nodes', 'nodes'],
    examples: {
      'Add 100 ms each way, and lose 2% of the frames':
        'sudo skein lab delay node1 node2 100 --loss 2',
    },
  },
  'lab mtu': {
    summary: "make a host's link lose large packets",
    group: 'Inject faults',
    argumentNames: ['nodes'],
    examples: { "Drop a node's packets of over 1200 bytes": 'sudo skein lab mtu node2 1200' },
  },
  'lab readdress': {
    summary: 'give a host another address',
    group: 'Inject faults',
    argumentNames: ['nodes'],
    examples: {
      "Move a host to a free address of the lab's network":
        'sudo skein lab readdress node2 "$ADDRESS"',
    },
  },
  'lab heal': {
    summary: 'undo all lasting faults',
    group: 'Inject faults',
    examples: { 'Repair all links, disks and clocks': 'sudo skein lab heal' },
  },
  'lab chaos': {
    summary: 'check a new lab under random faults',
    group: 'Inject faults',
    examples: {
      'Run for half an hour, from a random seed': 'sudo skein lab chaos --minutes 30',
      'Repeat the faults of seed 42, on five hosts': 'sudo skein lab chaos --seed 42 --nodes 5',
      'Use two nodes and a witness': 'sudo skein lab chaos --nodes 2 --witness',
      'Inject only some kinds of faults': 'sudo skein lab chaos --only hang-disk-leader,clock',
      'Only show what would be done': 'skein lab chaos --plan --seed 42 --minutes 2',
    },
  },
};
