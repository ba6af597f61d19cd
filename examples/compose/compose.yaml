# A guest book: `mesoform app deploy compose.yaml --publish proxy`, or `docker compose up`.
name: guestbook

x-app: &app
  build: app
  image: guestbook
  environment:
    DATABASE_URL: postgresql://postgres:${DATABASE_PASSWORD:-example}@db/postgres

services:
  proxy:
    image: caddy:2
    ports: ["8080:80"]
    volumes: ["./Caddyfile:/etc/caddy/Caddyfile:ro"]
    depends_on: [web]

  web:
    <<: *app
    command: serve
    healthcheck:
      test: [CMD, wget, -qO/dev/null, "http://127.0.0.1:8000/"]
      interval: 5s
    depends_on:
      migrate: {condition: service_completed_successfully}

  worker:
    <<: *app
    command: work
    depends_on:
      migrate: {condition: service_completed_successfully}

  migrate:
    <<: *app
    command: migrate
    depends_on:
      db: {condition: service_healthy}

  db:
    image: postgres:17-alpine
    environment:
      POSTGRES_PASSWORD: ${DATABASE_PASSWORD:-example}
    volumes: ["rows:/var/lib/postgresql/data"]
    healthcheck:
      test: [CMD, pg_isready, -h, 127.0.0.1]
      interval: 5s

volumes:
  rows:
