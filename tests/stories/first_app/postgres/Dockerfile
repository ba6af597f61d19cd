# Replaces the official image, which the test hosts cannot pull. `base` has busybox and PostgreSQL.
FROM base
COPY start /
RUN mkdir -p /var/run/postgresql && chown app /var/run/postgresql
ENV PGDATA=/var/lib/postgresql/data
STOPSIGNAL SIGINT
CMD ["/start"]
