#!/bin/bash
# Patroni runs this once, on the first primary, with a connection string.
exec psql --quiet -v ON_ERROR_STOP=1 -v VERBOSITY=terse "$1" <<'SQL'
-- Keeps the password out of the log if its statement fails.
SET log_min_error_statement = panic;
\getenv password APP_PASSWORD
CREATE ROLE app LOGIN PASSWORD :'password';
CREATE DATABASE app OWNER app;
SQL
