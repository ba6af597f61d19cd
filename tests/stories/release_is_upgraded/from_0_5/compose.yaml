# The project of the guide. Each version of `web` is healthy when the database has its TABLE.
name: blog
services:
  web:
    build: shop
    ports: ["8000"]
    environment: {PGHOST: db, PGUSER: postgres}
    deploy: {replicas: 2}
    healthcheck: {test: psql -c 'select from TABLE', interval: 3s, retries: 2}
    depends_on: [db]
    stop_grace_period: 1s
    x-mesoform:
      host: [blog.example.com]
      secrets: {PGPASSWORD: blog/db}
      labels: {MESOFORM_PRE_DEPLOY: ./migrate}
  db:
    image: postgres:17
    volumes: ["rows:/var/lib/postgresql/data"]
    healthcheck: {test: pg_isready -h 127.0.0.1 -U postgres, interval: 5s}
    x-mesoform:
      secrets: {POSTGRES_PASSWORD: blog/db}
      labels: {MESOFORM_BACKUP: postgres}
volumes:
  rows:
