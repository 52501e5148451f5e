#!/bin/bash
# Boots systemd as process 1 of new namespaces, on an overlay of this machine's root. Everything that it writes goes to memory.
# It starts none of this machine's services, has no devices but the harmless ones, and cannot change the kernel's settings.
#
#   boot.sh NAME FOLDER CGROUP SHARED NODE   FOLDER is empty, CGROUP is a new one of version 2, SHARED appears as /srv/shared
set -euo pipefail
name=$1 folder=$2 cgroup=$3 shared=$4 node=$5

if [ $$ != 1 ]; then
  echo $$ > "$cgroup/cgroup.procs"
  exec setpriv --pdeathsig KILL unshare --mount --pid --uts --ipc --cgroup --fork --kill-child bash "$0" "$@"
fi

hostname "$name"
mount -t tmpfs -o mode=755 memory "$folder"
cd "$folder"
mkdir upper work root
mount -t overlay -o lowerdir=/,upperdir=upper,workdir=work root root
cd root

mount -t proc proc proc
mount --bind proc/sys proc/sys
mount -o remount,bind,ro proc/sys
mount -t sysfs -o ro sysfs sys
mount -t cgroup2 cgroup2 sys/fs/cgroup
for path in dev run tmp root; do mount -t tmpfs -o mode=755 memory $path; done
chmod 1777 tmp
chmod 700 root
for device in null zero full random urandom tty fuse; do cp -a /dev/$device dev/; done
ln -s /proc/self/fd dev/fd
mkdir dev/{pts,shm}
mount -t devpts -o newinstance,ptmxmode=666 devpts dev/pts
ln -s pts/ptmx dev/ptmx
mount --bind /etc/hosts etc/hosts
mkdir -p srv/shared
mount --bind "$shared" srv/shared

touch .node
mount --bind -o ro "$node" .node

mkdir .old
pivot_root . .old
cd /
umount -l /.old
rmdir /.old

# From here on, no path can lead to this machine's own files.
rm -rf /etc/systemd/system/* /lib/systemd/system/*.target.wants /lib/systemd/system-generators /etc/{fstab,machine-id,diseq,prometheus} \
  /usr/sbin/policy-rc.d /var/{lib,backups}/diseq /usr/local/bin/{diseq,node}
mkdir /lib/systemd/system/sysinit.target.wants
ln -s ../systemd-journald.service /lib/systemd/system/sysinit.target.wants/
systemd-id128 new > /etc/machine-id
touch /usr/local/bin/node
mount --bind /.node /usr/local/bin/node
mount --make-rshared /
exec env -i container=test setpriv --bounding-set -sys_time,-sys_module,-sys_boot,-sys_rawio,-syslog,-audit_control,-audit_read /lib/systemd/systemd --unit=multi-user.target
