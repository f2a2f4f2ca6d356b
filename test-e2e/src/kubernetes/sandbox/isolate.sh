#!/bin/sh
# The first process of the namespaces that sandbox.ts makes: isolate.sh HOSTNAME HIERARCHIES COMMAND…
# It hides or write-protects what namespaces do not separate, and runs the command.
set -eu
[ $$ = 1 ] || { echo 'this script must be the first process of new namespaces' >&2 && exit 1; }
hostname "$1"
hierarchies=$2
shift 2

mount -t tmpfs run /run
mount --bind /dev/null /dev/kmsg

# The cluster writes its name server into this file. With systemd-resolved, /etc/resolv.conf is a link into /run.
target=$(realpath -m /etc/resolv.conf)
case $target in /run/*) install -D /dev/null "$target" ;; esac
touch resolv.conf
mount --bind resolv.conf /etc/resolv.conf

# The kubelet and runc look for cgroups in the table of mounts. They must find only those below the sandbox.
umount --recursive /sys
mount -t sysfs -o ro sysfs /sys
mount -t tmpfs cgroups /sys/fs/cgroup
for name in $hierarchies; do
  mkdir "/sys/fs/cgroup/$name"
  mount -t cgroup -o "$name" cgroup "/sys/fs/cgroup/$name"
done

# These settings belong to the whole machine. The kubelet insists on some values, so it gets plain files that have them.
for part in vm kernel fs; do mount --bind -o ro "/proc/sys/$part" "/proc/sys/$part"; done
for setting in vm/overcommit_memory=1 vm/panic_on_oom=0 kernel/panic=10 kernel/panic_on_oops=1 \
  kernel/keys/root_maxkeys=1000000 kernel/keys/root_maxbytes=25000000; do
  file=$(mktemp -p /run)
  echo "${setting#*=}" > "$file"
  mount --bind "$file" "/proc/sys/${setting%=*}"
done

# Without exec, this shell stays to reap orphaned processes, which Node would not do.
"$@"
exit
