#!/bin/sh
# Installs Debian's HAProxy, and the servers behind it in the comparison with the load balancer, if they are missing.
exec "$(dirname "$0")/../packages" install proxies
