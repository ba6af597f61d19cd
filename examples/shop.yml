# A group of two apps. /shop/web starts, and is updated, after /shop/api is healthy.
id: /shop
apps:
  - id: api
    cmd: exec "$MESOFORM_EXECUTABLE" hello --port $PORT0
    cpus: 0.1
    mem: 64
    healthChecks: &checks
      - {protocol: HTTP, path: /health, intervalSeconds: 2, timeoutSeconds: 1, gracePeriodSeconds: 30}

  - id: web
    cmd: exec "$MESOFORM_EXECUTABLE" hello --port $PORT0
    instances: 2
    cpus: 0.1
    mem: 64
    labels: {MESOFORM_EXPOSE: "true"}
    dependencies: [/shop/api]
    env:
      API_HOST: api-shop.marathon.mesos
    healthChecks: *checks
