#!/bin/sh
# Stores the query as an order, and lists all orders.
printf 'Content-Type: text/plain\r\n\r\n'
[ -z "$QUERY_STRING" ] || psql -qc "insert into orders values ('$QUERY_STRING')"
psql -Atc 'select item from orders'
