# Functions shared by the maintainer scripts of the Debian package and the scriptlets of the rpm.

has_systemd() { [ -d /run/systemd/system ]; }
reload_units() { if has_systemd; then systemctl --system daemon-reload || true; fi; }
remove_compile_caches() { rm -rf /var/cache/skein /var/cache/skein-witness /var/cache/private/skein-witness; }

set_up() {
  install -d /etc/skein
  [ -d /etc/skein/manifests ] || install -d -m 700 /etc/skein/manifests
  # config.yaml is not a conffile: `skein up` writes to it, and dpkg would then prompt about the
  # change at every upgrade.
  [ -e /etc/skein/config.yaml ] || install -m 600 /usr/share/skein/config.yaml /etc/skein/config.yaml
  remove_compile_caches
  rm -rf /usr/lib/skein-removed
  install -d -m 700 /var/cache/skein
  # Create the group that lets a witness connect to its installer's socket.
  if command -v systemd-sysusers >/dev/null; then systemd-sysusers skein.conf; fi
}

# restart_services <systemctl, or a wrapper of it>: containers keep running during the restart.
restart_services() {
  reload_units
  if has_systemd; then "$1" try-restart skein.service skein-witness.service || true; fi
}

welcome() {
  echo 'Skein is installed. Make a cluster with "sudo skein up", or join one with "sudo skein join <token>".'
}

# The package manager is about to delete the old version's code files (chunks), which the running
# node may still load. So if the upgrade guard runs this upgrade, stop the node. The guard starts it
# again afterwards.
stop_for_guard() {
  if [ -n "${SKEIN_UPGRADE_GUARD-}" ]; then systemctl stop "${SKEIN_UPGRADE_SERVICE:-skein}.service" || true; fi
}

# end_node [--keep-data]: stops the witness and the node, and removes the node's pods and network.
end_node() {
  if has_systemd; then
    systemctl --quiet disable --now skein-witness.service || true
    systemctl stop skein-witness-installer.socket || true
  fi
  /usr/lib/skein/scripts/skein uninstall "$@" --yes --force || {
    echo 'skein: the pods and the network of this node may remain until the next reboot' >&2
    if has_systemd; then systemctl disable --now skein.service || true; fi
  }
}

clean_up() {
  # Remove the upgrade guard. If it kept running, it could install the package again.
  guard=skein-upgrade-guard.service
  if has_systemd && [ -e /etc/systemd/system/$guard ]; then systemctl stop $guard || true; fi
  rm -rf /var/lib/skein-upgrade /var/lib/skein-witness-installer /etc/systemd/system/$guard /etc/systemd/system/multi-user.target.wants/$guard
  remove_compile_caches
  rm -rf /run/skein-join-token /run/skein-brings-*
  reload_units
}
