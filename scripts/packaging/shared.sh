# What the scripts of the Debian package and of the rpm have in common.

has_systemd() { [ -d /run/systemd/system ]; }
reload_units() { if has_systemd; then systemctl --system daemon-reload || true; fi; }
remove_compile_caches() { rm -rf /var/cache/skein /var/cache/skein-witness /var/cache/private/skein-witness; }

set_up() {
  install -d /etc/skein
  [ -d /etc/skein/manifests ] || install -d -m 700 /etc/skein/manifests
  # No conffile: `skein up` writes to it, and dpkg would ask about that at every upgrade.
  [ -e /etc/skein/config.yaml ] || install -m 600 /usr/share/skein/config.yaml /etc/skein/config.yaml
  remove_compile_caches
  rm -rf /usr/lib/skein-removed
  install -d -m 700 /var/cache/skein
  # The group by which a witness reaches its installer.
  if command -v systemd-sysusers >/dev/null; then systemd-sysusers skein.conf; fi
}

# restart_services <systemctl, or a wrapper of it>: containers go on meanwhile.
restart_services() {
  reload_units
  if has_systemd; then "$1" try-restart skein.service skein-witness.service || true; fi
}

welcome() {
  echo 'Skein is installed. Make a cluster with "sudo skein up", or join one with "sudo skein join <token>".'
}

# Next the old version's chunks are deleted, which the node may still load. The guard starts it again.
stop_for_guard() {
  if [ -n "${SKEIN_UPGRADE_GUARD-}" ]; then systemctl stop "${SKEIN_UPGRADE_SERVICE:-skein}.service" || true; fi
}

# end_node [--keep-data]: ends the witness, and the node with its pods and its network.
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
  # A guard that stayed could install the package again.
  guard=skein-upgrade-guard.service
  if has_systemd && [ -e /etc/systemd/system/$guard ]; then systemctl stop $guard || true; fi
  rm -rf /var/lib/skein-upgrade /var/lib/skein-witness-installer /etc/systemd/system/$guard /etc/systemd/system/multi-user.target.wants/$guard
  remove_compile_caches
  rm -rf /run/skein-join-token /run/skein-brings-*
  reload_units
}
