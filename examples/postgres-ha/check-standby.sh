#!/bin/bash
# Fails while commits wait for a standby. `mesoform backup verify` runs this without a network.
[ -z "$(hostname -I)" ] || psql -Atc 'SELECT sync_state FROM pg_stat_replication' postgres | grep -qx sync ||
    { echo 'no standby follows the primary, so commits wait; see: mesoform app logs pg/server' >&2; exit 1; }
