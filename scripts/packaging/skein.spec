# The files are already built. Keep rpmbuild from stripping or changing the upstream binaries.
%global debug_package %{nil}
%global __os_install_post %{nil}
%global _build_id_links none
# Use gzip, because the upgrade guard rebuilds the installed package with it, and every machine has
# that program.
%global _binary_payload w6.gzdio
%global _binary_filedigest_algorithm 8
%global _buildhost skein
%global use_source_date_epoch_as_buildtime 1
%global clamp_mtime_to_source_date_epoch 1

Name: skein
Version: @VERSION@
Release: 1
Summary: Kubernetes-compatible control plane without a dedicated master
License: Apache-2.0 AND MIT AND GPL-2.0-only AND LGPL-2.1-or-later
Packager: Skein maintainers <maintainers@skein.example>
AutoReqProv: no
Provides: @LEVELS@
Provides: bundled(nodejs), bundled(busybox), bundled(containernetworking-plugins)
Requires: (docker-ce or moby-engine or containerd.io >= 1.7 or containerd >= 1.7)
Requires: haproxy >= 2.6, iproute, nftables, unbound, util-linux
Requires: glibc >= 2.34, libgcc, libstdc++ >= 11, coreutils >= 8.31, findutils, gzip
Recommends: ca-certificates, containernetworking-plugins, (kubectl or kubernetes-client), wireguard-tools
Recommends: crun, e2fsprogs, iproute-tc, qemu-img, restic, socat, xfsprogs, git-core, gnupg2, openssh-clients
Recommends: (dnf5-plugins if dnf5 else dnf-plugins-core)
# Makes dnf prefer Docker on a machine that has no runtime yet.
Suggests: docker-ce, moby-engine
Suggests: keepalived, nfs-utils, stress-ng

%description
Every machine runs the same process; together they are a cluster that stock
kubectl, client libraries and manifests work with.

Installing starts nothing: "skein up" makes a cluster, "skein join" joins one.
The package contains its own Node.js runtime.

%install
cp -a '@STAGE@/.' %{buildroot}
install -d %{buildroot}/etc/skein/manifests
cp -a %{buildroot}/usr/share/skein/config.yaml %{buildroot}/etc/skein/

%post
set -e
@SHARED@
set_up
[ "$1" != 1 ] || welcome

%preun
set -e
@SHARED@
if [ "$1" = 0 ]; then end_node --keep-data; else stop_for_guard; fi

%postun
set -e
[ "$1" = 0 ] || exit 0
@SHARED@
clean_up
# The node's data is kept, so keep its settings too: the node needs them after a reinstallation.
if [ -e /etc/skein/config.yaml.rpmsave ]; then mv /etc/skein/config.yaml.rpmsave /etc/skein/config.yaml; fi

%posttrans
@SHARED@
restart_services systemctl

%files
%defattr(-, root, root, -)
%dir %attr(755, root, root) /etc/skein
%dir %attr(700, root, root) /etc/skein/manifests
%config(noreplace) %attr(600, root, root) /etc/skein/config.yaml
%dir /etc/needrestart
%dir /etc/needrestart/conf.d
%config(noreplace) /etc/needrestart/conf.d/skein.conf
/usr/bin/skein
/usr/lib/skein
/usr/lib/systemd/system/*
/usr/lib/sysusers.d/skein.conf
/usr/share/bash-completion/completions/skein
/usr/share/fish/vendor_completions.d/skein.fish
/usr/share/zsh/site-functions/_skein
/usr/share/skein
%doc /usr/share/doc/skein
%doc /usr/share/man/man8/skein.8.gz
