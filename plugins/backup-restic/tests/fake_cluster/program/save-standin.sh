#!/bin/sh
# A stand-in for the program that saves Kubernetes into a folder. The file /srv/etcd plays the database.
cp /srv/etcd "$1/etcd.db"
