#!/bin/bash
# Prints the roles and the database `app` as SQL.
set -euo pipefail
# The passwords of three roles come from secrets, so a restore must not change them. Other roles may exist already.
pg_dumpall --roles-only | sed -E \
    -e '/^(CREATE|ALTER) ROLE (postgres|replicator|app)(;| WITH )/d' \
    -e 's/^CREATE ROLE .*/DO $$ BEGIN & EXCEPTION WHEN duplicate_object THEN END $$;/'
pg_dump app
