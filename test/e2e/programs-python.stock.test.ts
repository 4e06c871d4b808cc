/** Ansible and the Python client do their everyday jobs, while a leader is killed. */

import t from 'tap';
import { ansibleSuite } from './programs/ansible.ts';
import { pythonClientSuite } from './programs/python-client.ts';
import { runSuites } from './support/suites.ts';

await runSuites(t, { name: 'python' }, { ansible: ansibleSuite, client: pythonClientSuite });
