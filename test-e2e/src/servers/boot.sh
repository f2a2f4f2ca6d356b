#!/bin/sh
# The first process of a machine (machine.ts), in the machine's folder: boot.sh HOSTNAME LAYERS SHARED HIERARCHIES COMMAND…
# It builds a root from the read-only layers, protects what namespaces do not separate, and becomes the command.
set -eu
[ $$ = 1 ] || { echo 'this script must be the first process of new namespaces' >&2 && exit 1; }
name=$1 layers=$2 shared=$3 hierarchies=$4
shift 4

mkdir -p changes work root disk
mount -t overlay -o "lowerdir=$layers,upperdir=changes,workdir=work" root root
mkdir -p root/shared root/disk
mount --bind "$shared" root/shared
mount --bind disk root/disk
cd root
hostname "$name"
echo "$name" > etc/hostname
echo "127.0.0.1 localhost $name" > etc/hosts
: > etc/resolv.conf

# The machine has no devices but these.
for folder in dev run; do mount -t tmpfs -o mode=755 "$folder" "$folder"; done
for device in null zero full random urandom tty; do cp -a "/dev/$device" dev; done
mkdir dev/pts dev/shm
mount -t devpts -o newinstance,ptmxmode=666 devpts dev/pts
ln -s pts/ptmx dev/ptmx
ln -s /proc/self/fd dev/fd

# Only the network's settings belong to this machine.
mount -t proc proc proc
mount --bind proc/sys proc/sys
mount --bind proc/sys/net proc/sys/net
mount -o remount,bind,ro proc/sys
mount -t sysfs -o ro sysfs sys
if [ -z "$hierarchies" ]; then mount -t cgroup2 cgroup2 sys/fs/cgroup; else mount -t tmpfs cgroups sys/fs/cgroup; fi
for hierarchy in $hierarchies; do mount --mkdir -t cgroup -o "$hierarchy" cgroup "sys/fs/cgroup/$hierarchy"; done

pivot_root . mnt
cd /
hash -r
umount --lazy /mnt
mount --make-rshared /
exec setpriv --bounding-set=-sys_boot,-sys_time,-sys_module,-sys_rawio,-syslog,-audit_control,-audit_read,-wake_alarm "$@"
