#!/bin/bash
# Starts a member of etcd. With an empty volume in an existing cluster, it first replaces the lost member of its index.
set -euo pipefail
[ "$MARATHON_APP_ID" = /pg/etcd ] || { echo "a copy would join /pg, whose names this image has; use another cluster" >&2; exit 1; }
domain=etcd-pg.marathon.mesos
url=https://$MESOFORM_INSTANCE_INDEX.$domain
name=etcd-$MESOFORM_INSTANCE_INDEX
state=new

# All containers reach etcd, so members and clients need this key. Its certificate is its own CA.
pem=/etc/etcd.pem ca=/tmp/ca.pem
sed -n '/BEGIN CERTIFICATE/,/END CERTIFICATE/p' $pem >$ca
member() { etcdctl --cacert=$ca --cert=$pem --key=$pem --endpoints=https://{0,1,2}.$domain:2379 member "$@"; }

if [ ! -d /data/etcd/member/wal ] && members=$(member list); then
    # Only a member that has run before has a client URL.
    if lost=$(grep -F "$url:2379" <<<"$members"); then
        member remove "${lost%%,*}"
        members=
    fi
    [[ $members = *"$url:2380"* ]] || member add "$name" --peer-urls="$url:2380"
    state=existing
fi

# The addresses of containers have no reverse names, which etcd would compare with the certificate of a peer.
exec etcd --name="$name" --data-dir=/data/etcd --log-level=warn --initial-cluster-state=$state \
    --initial-cluster="etcd-0=https://0.$domain:2380,etcd-1=https://1.$domain:2380,etcd-2=https://2.$domain:2380" \
    --listen-client-urls=https://0.0.0.0:2379 --advertise-client-urls="$url:2379" \
    --listen-peer-urls=https://0.0.0.0:2380 --initial-advertise-peer-urls="$url:2380" \
    --listen-metrics-urls=http://0.0.0.0:2381 \
    --{,peer-}{cert-file=$pem,key-file=$pem,trusted-ca-file=$ca,client-cert-auth} \
    --experimental-peer-skip-client-san-verification \
    --heartbeat-interval=200 --election-timeout=2000 --auto-compaction-retention=1h --snapshot-count=10000
