#!/bin/sh
# Becomes systemd as process 1 of the tree. Run as: boot.sh TREE PLACE PROJECT NODE,
# as first process of its namespaces. What systemd writes goes to a tmpfs at PLACE.
set -eu
tree=$1 place=$2 project=$3 node=$4

mount -t tmpfs tmpfs "$place"
mkdir "$place/upper" "$place/work" "$place/root"
root=$place/root
mount -t overlay overlay -o "lowerdir=$tree,upperdir=$place/upper,workdir=$place/work" "$root"

mount -t proc proc "$root/proc"
mount -t sysfs -o ro sysfs "$root/sys"
mount -t cgroup2 cgroup2 "$root/sys/fs/cgroup"
mount -t tmpfs tmpfs "$root/run"
mount -t tmpfs -o mode=755 tmpfs "$root/dev"
for device in null zero full random urandom tty; do
  touch "$root/dev/$device"
  mount --bind "/dev/$device" "$root/dev/$device"
done
mkdir "$root/dev/pts" "$root/dev/shm"
mount -t devpts -o newinstance,ptmxmode=0666,mode=620 devpts "$root/dev/pts"
ln -s pts/ptmx "$root/dev/ptmx"
ln -s /proc/self/fd "$root/dev/fd"

mkdir -p "$root/opt/preforkd" "$root/srv/preforkd" "$root/usr/local/bin"
mount --bind "$project" "$root/opt/preforkd"
mount -o remount,bind,ro "$root/opt/preforkd"
touch "$root/usr/local/bin/node"
mount --bind "$node" "$root/usr/local/bin/node"
printf '#!/bin/sh\nexec node /opt/preforkd/dist/cli/main.js "$@"\n' >"$root/usr/local/bin/preforkd"
chmod 755 "$root/usr/local/bin/preforkd"
cp "$project/test/suites/outside/service.cjs" "$root/srv/preforkd/server.js"
cp "$project"/examples/systemd/preforkd.* "$root/etc/systemd/system/"

mkdir "$root/old"
cd "$root"
pivot_root . old
umount -l /old
rmdir /old
exec env -i container=preforkd PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin \
  /lib/systemd/systemd </dev/null
