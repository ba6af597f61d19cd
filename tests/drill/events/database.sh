#!/bin/sh
# A database for the drill, on busybox. It acknowledges a record after it has reached the volume.
mkdir -p /tmp/www/cgi-bin && cd /tmp/www/cgi-bin || exit
cat >add <<'END'
#!/bin/sh
answer() { printf 'HTTP/1.0 %s\r\n\r\n%s\n' "$1" "$2"; }
case ${0##*/} in
add) echo "$QUERY_STRING" >>/data/records && sync /data/records && answer '200 OK' "$QUERY_STRING" ;;
list) answer '200 OK' "$(cat /data/records)" ;;
fail-once) : >/tmp/fail && answer '200 OK' ;;
health) ! rm /tmp/fail 2>/dev/null && answer '200 OK' ;;
esac || answer '500 Internal Server Error'
END
chmod +x add
for name in list fail-once health; do ln add "$name"; done
exec httpd -f -p 80 -h /tmp/www
