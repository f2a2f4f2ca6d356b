#!/bin/sh
# Puts the directories of new nodes on the data disk of kv.service, if it has one: docs/operations/systemd.md
# Usage: sudo sh share-disk.sh NAME...
set -eu

mount_of() { findmnt --noheadings --first-only --output=TARGET --target "$1"; }

[ -d /var/lib/kv ] || exit 0
disk=$(realpath /var/lib/kv)
[ "$(mount_of "$disk")" != "$(mount_of /var/lib)" ] || exit 0

for name; do
  directory=/var/lib/kv-$name
  # This node has a disk or data already.
  if [ -L "$directory" ] || mountpoint --quiet "$directory" || findmnt --fstab "$directory" > /dev/null ||
    [ -n "$(ls -A "$directory" 2> /dev/null)" ]; then continue; fi
  if [ -L "$disk/nodes" ] || [ -L "$disk/nodes/$name" ]; then
    echo "$disk/nodes/$name must be a directory, got a link: remove the link" >&2
    exit 1
  fi
  install --directory --mode=700 "$disk/nodes" "$disk/nodes/$name" "$directory"
  # The last line of the file may lack its line feed.
  printf '\n%s\n' "$disk/nodes/$name $directory none bind,nofail 0 0" >> /etc/fstab
  systemctl daemon-reload
  mount "$directory"
  echo "$name keeps its data in $disk/nodes/$name"
done
