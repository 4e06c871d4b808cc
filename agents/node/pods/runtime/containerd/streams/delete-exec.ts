/**
 * Deletes an exec through containerd's own Tasks service, since CRI has no such call. CRI waits for
 * the end of an exec's streams without a limit. They never end while a background child holds the
 * output open, or while input waits for a command that has exited.
 */

import type { Message } from '@bufbuild/protobuf';
import { create, createFileRegistry } from '@bufbuild/protobuf';
import type { GenMessage, GenService } from '@bufbuild/protobuf/codegenv2';
import { FieldDescriptorProto_Type, FileDescriptorProtoSchema } from '@bufbuild/protobuf/wkt';
import type { Cri } from '../cri.ts';

type Request = Message & { containerId: string; execId: string };
type Tasks = GenService<{
  deleteProcess: { methodKind: 'unary'; input: GenMessage<Request>; output: GenMessage<Message> };
}>;

const PACKAGE = 'containerd.services.tasks.v1';
const type = FieldDescriptorProto_Type.STRING;

/** The one method that is used of containerd's api/services/tasks/v1/tasks.proto. */
const FILE = create(FileDescriptorProtoSchema, {
  name: 'tasks.proto',
  package: PACKAGE,
  syntax: 'proto3',
  messageType: [
    {
      name: 'DeleteProcessRequest',
      field: [
        { name: 'container_id', number: 1, type },
        { name: 'exec_id', number: 2, type },
      ],
    },
    { name: 'DeleteResponse' },
  ],
  service: [
    {
      name: 'Tasks',
      method: [
        {
          name: 'DeleteProcess',
          inputType: `.${PACKAGE}.DeleteProcessRequest`,
          outputType: `.${PACKAGE}.DeleteResponse`,
        },
      ],
    },
  ],
});
const TASKS = createFileRegistry(FILE, () => undefined).getService(`${PACKAGE}.Tasks`) as Tasks;

const OPTIONS = { headers: { 'containerd-namespace': 'k8s.io' }, timeoutMs: 30_000 };

/**
 * The shim waits up to two seconds for the output, as it does under Docker, and then closes the
 * streams. CRI then reports the exit code. containerd refuses for a command that runs. Never rejects.
 */
export async function deleteExec(cri: Cri, containerId: string, execId: string): Promise<void> {
  await cri
    .client(TASKS)
    .deleteProcess({ containerId, execId }, OPTIONS)
    .catch(() => {});
}
