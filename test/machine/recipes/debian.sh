#!/usr/bin/env bash
# debian.sh <empty folder>: makes the disk `root.raw` of a Debian 13 server with Docker, the distribution's `kernel` and
# `initrd`, and the `key` that logs in as root.
set -euo pipefail
. "$(dirname -- "${BASH_SOURCE[0]}")/server-root.sh"

for_initrd=(initramfs-tools busybox-static zstd)
packages=(linux-image-amd64 docker.io docker-cli keepalived wireguard-tools drbd-utils fio qemu-utils socat xfsprogs)

begin_server "${for_initrd[@]}" "${packages[@]}"
install_inside "${for_initrd[@]}"
# An emulated processor takes long to unpack an initrd with every driver.
echo MODULES=list >"$guest/etc/initramfs-tools/conf.d/small"
printf '%s\n' virtio_pci virtio_blk ext4 crc32c >>"$guest/etc/initramfs-tools/modules"
install_inside "${packages[@]}"
cp "$guest"/boot/vmlinuz-* "$folder/kernel"
cp "$guest"/boot/initrd.img-* "$folder/initrd"
finish_server
