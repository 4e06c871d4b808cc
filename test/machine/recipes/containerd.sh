#!/usr/bin/env bash
# containerd.sh <empty folder>: makes the disk `root.raw` of a Debian 13 server that has never had Docker, and the `key`
# that logs in as root. containerd has the configuration and the unit that Debian ships.
set -euo pipefail
. "$(dirname -- "${BASH_SOURCE[0]}")/server-root.sh"

begin_server containerd
install_inside containerd
finish_server
