# The story appends the settings for the database from the page.
id: shop
args: [python3, /shop.py]
instances: 2
cpus: 0.1
mem: 128
container:
  docker: {image: postgres-ha}
  portMappings: [{containerPort: 8000}]
  volumes: [{hostPath: ./shop.py, containerPath: /shop.py, mode: RO}]
networks: [{mode: container/bridge}]
constraints: [[hostname, UNIQUE]]
healthChecks: [{protocol: HTTP, path: /, intervalSeconds: 5, timeoutSeconds: 4}]
labels:
  MESOFORM_EXPOSE: true
  MESOFORM_PRE_DEPLOY: psql -c 'CREATE TABLE IF NOT EXISTS orders (number int, item text)'
