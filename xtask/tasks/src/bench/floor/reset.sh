#!/bin/sh
# Removes everything except the packages, including the state of the measured tools.
set -u
systemctl -q stop keepalived.service
umount /srv/bench/cache
sed -i '\| /srv/bench/cache |d' /etc/fstab
rm -rf /srv/bench /etc/keepalived/keepalived.conf /var/lib/arcus
