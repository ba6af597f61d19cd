#!/bin/sh
# Stores the query as an order, and lists all orders.
[ -z "$QUERY_STRING" ] || psql -qc "insert into orders values ('$QUERY_STRING')"
orders=$(psql -Atc 'select item from orders') || printf 'Status: 500 No database\r\n'
printf 'Content-Type: text/plain\r\n\r\n%s\n' "$orders"
