#cloud-config
ca_certs:
  trusted:
    - <ca.crt>
    - <server.crt>
final_message: up for $UPTIME seconds
