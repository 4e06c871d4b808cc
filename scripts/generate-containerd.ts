/**
 * Writes agents/node/pods/runtime/containerd/generated: the calls of containerd's own API that the
 * adapter needs beyond CRI. The source is the descriptors that are compiled into containerd.
 * All other calls and their messages are left out, since a node keeps descriptors in memory.
 *
 *   node scripts/generate-containerd.ts <containerd 2.x binary> <protoc-gen-es of @bufbuild/protobuf's version>
 */

import * as wkt from '@bufbuild/protobuf/wkt';
import { descriptorsIn, keepOnly, writeModule } from './lib/grpc-modules.ts';

const API = 'github.com/containerd/containerd/api';
const TYPES = ['descriptor', 'mount'];
/** The calls to keep, by service. */
const CALLS = {
  content: ['Info', 'Update', 'ListStatuses', 'Write'],
  diff: ['Apply', 'Diff'],
  images: ['Get', 'Create', 'Update', 'Delete'],
  introspection: ['Plugins', 'Server'],
  leases: ['Create', 'Delete', 'AddResource', 'ListResources'],
  snapshots: ['Prepare', 'View', 'Commit', 'Stat', 'Usage'],
  tasks: ['Exec', 'Start', 'Wait', 'ResizePty', 'CloseIO', 'Kill', 'DeleteProcess'],
};
/** The fields to leave out, because their types are defined in other .proto files. */
const UNUSED_FIELDS = ['payloads', 'platforms', 'init_err', 'deprecations'];
const WELL_KNOWN = [
  wkt.file_google_protobuf_any,
  wkt.file_google_protobuf_empty,
  wkt.file_google_protobuf_field_mask,
  wkt.file_google_protobuf_timestamp,
];
const directory = new URL('../agents/node/pods/runtime/containerd/generated/', import.meta.url);

const [containerd, generator] = process.argv.slice(2);
if (!containerd || !generator) {
  throw new Error('usage: generate-containerd.ts <containerd> <protoc-gen-es>');
}
const findDescriptor = descriptorsIn(containerd);
const imported = WELL_KNOWN.map(({ proto }) => proto);
const options = { imported, generator, directory, script: 'generate-containerd.ts' };

for (const name of TYPES) {
  const descriptor = findDescriptor(`${API}/types/${name}.proto`, 'containerd.types');
  descriptor.name = `${name}.proto`;
  writeModule(descriptor, options);
  imported.push(descriptor);
}

for (const [name, calls] of Object.entries(CALLS)) {
  const file = `${API}/services/${name}/v1/${name}.proto`;
  const descriptor = findDescriptor(file, `containerd.services.${name}.v1`);
  descriptor.name = `${name}.proto`;
  descriptor.dependency = descriptor.dependency
    .map((one) => one.replace(`${API}/types/`, ''))
    .filter((one) => imported.some((proto) => proto.name === one));
  keepOnly(descriptor, calls, UNUSED_FIELDS);
  writeModule(descriptor, options);
}
