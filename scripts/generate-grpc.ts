/**
 * Writes agents/node/pods/plugins/generated: the gRPC services by which a node talks to its plugins
 * and to containerd. The source is the descriptors that are compiled into a kubelet, so no field
 * number is typed by hand.
 *
 *   node scripts/generate-grpc.ts <kubelet binary> <protoc-gen-es of @bufbuild/protobuf's version>
 */

import * as wkt from '@bufbuild/protobuf/wkt';
import { descriptorsIn, keepOnly, writeModule } from './lib/grpc-modules.ts';

const STAGING = 'staging/src/k8s.io/kubelet/pkg/apis';
/** For each module to generate, the file name and package of its descriptor. */
const SOURCES = {
  registration: [`${STAGING}/pluginregistration/v1/api.proto`, 'pluginregistration'],
  cri: ['staging/src/k8s.io/cri-api/pkg/apis/runtime/v1/api.proto', 'runtime.v1'],
  csi: ['github.com/container-storage-interface/spec/csi.proto', 'csi.v1'],
  'device-plugin': [`${STAGING}/deviceplugin/v1beta1/api.proto`, 'v1beta1'],
  dra: ['api.proto', 'k8s.io.kubelet.pkg.apis.dra.v1'],
  'dra-v1beta1': ['api.proto', 'k8s.io.kubelet.pkg.apis.dra.v1beta1'],
} as const;
/**
 * The CRI calls that Skein uses. All others are left out, because every node with containerd keeps
 * CRI's descriptor in memory.
 */
const CRI_CALLS = [
  'Version',
  'RunPodSandbox',
  'StopPodSandbox',
  'RemovePodSandbox',
  'PodSandboxStatus',
  'ListPodSandbox',
  'CreateContainer',
  'StartContainer',
  'StopContainer',
  'RemoveContainer',
  'ListContainers',
  'ContainerStatus',
  'UpdateContainerResources',
  'ReopenContainerLog',
  'ExecSync',
  'Exec',
  'Attach',
  'Status',
  'GetContainerEvents',
  'RuntimeConfig',
  'ListImages',
  'ImageStatus',
  'PullImage',
  'RemoveImage',
  'ImageFsInfo',
];
const IMPORTED = [wkt.file_google_protobuf_timestamp, wkt.file_google_protobuf_wrappers];
const OUTPUT = new URL('../agents/node/pods/plugins/generated/', import.meta.url);

const [kubelet, generator] = process.argv.slice(2);
if (!kubelet || !generator) throw new Error('usage: generate-grpc.ts <kubelet> <protoc-gen-es>');
const findDescriptor = descriptorsIn(kubelet);
const imported = IMPORTED.map(({ proto }) => proto);

for (const [name, [file, protoPackage]] of Object.entries(SOURCES)) {
  const descriptor = findDescriptor(file, protoPackage);
  descriptor.name = `${name}.proto`;
  descriptor.dependency = descriptor.dependency.filter((one) =>
    imported.some((proto) => proto.name === one),
  );
  if (name === 'cri') keepOnly(descriptor, CRI_CALLS, ['windows']);
  writeModule(descriptor, { imported, generator, script: 'generate-grpc.ts', directory: OUTPUT });
}
