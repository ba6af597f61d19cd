# Workers use whatever is free. When the demand for the web app rises, it takes their room.
id: /microscaling
apps:
  - id: web
    cmd: exec "$MESOFORM_EXECUTABLE" hello --port $PORT0
    cpus: 0.2
    mem: 32
    healthChecks:
      - {protocol: HTTP, path: /health, intervalSeconds: 2, timeoutSeconds: 1}
    labels:
      MESOFORM_SCALE_METRIC: pushed   # or requests, concurrency, cpu, polled
      MESOFORM_SCALE_TARGET: 10       # one instance for a demand of 10
      MESOFORM_SCALE_MIN: 1
      MESOFORM_SCALE_MAX: 8
      MESOFORM_SCALE_DOWN_DELAY_SECONDS: 3
      MESOFORM_PRIORITY: 10

  - id: worker
    cmd: exec sleep 86400
    cpus: 0.2
    mem: 32
    portDefinitions: []
    labels:
      MESOFORM_SCALE_METRIC: free
      MESOFORM_SCALE_MIN: 1
      MESOFORM_SCALE_MAX: 20
