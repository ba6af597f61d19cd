# The image `base` has busybox and PostgreSQL.
name: shop

x-app: &app
  build: app
  image: shop-app
  environment: {PGHOST: db, PGUSER: postgres, GREETING: "${GREETING}"}

services:
  proxy:
    image: example/webapp:v1
    command: nc -ll -p 80 -e sh /etc/forward
    ports: ["8000:80"]
    volumes: ["./forward:/etc/forward"]
    stop_grace_period: 1s
    depends_on: [web]

  web:
    <<: *app
    command: httpd -f -p 8000 -h /www
    user: app
    container_name: shop_web
    labels: {release: "${RELEASE:-1}"}
    secrets: [password]
    volumes: ["reports:/reports:ro"]
    healthcheck: {test: [CMD, wget, -qO/dev/null, "http://127.0.0.1:8000/cgi-bin/state"], interval: 2s}
    stop_grace_period: 1s
    depends_on:
      migrate: {condition: service_completed_successfully}

  worker:
    <<: *app
    command: [sh, -c, "echo start >>/state/starts; cp /state/starts /reports/starts; exec sleep 100000"]
    volumes: ["reports:/reports", "./state:/state"]
    stop_grace_period: 1s

  migrate:
    <<: *app
    entrypoint: psql -c
    command: ["create table if not exists rows as select '${GREETING}' as text"]
    depends_on:
      db: {condition: service_healthy}

  db:
    build: db
    ports: ["5432:5432"]
    stop_signal: SIGINT

volumes:
  reports:

secrets:
  password: {file: password}
