FROM base
RUN mkdir -m 700 /data && chown app /data
USER app
RUN initdb --no-locale --no-sync -U postgres -A trust /data && echo 'host all all all trust' >>/data/pg_hba.conf
VOLUME /data
HEALTHCHECK --interval=2s CMD ["psql", "-h", "127.0.0.1", "-U", "postgres", "-c", "select"]
CMD ["postgres", "-D", "/data", "-h", "*", "-k", "", "-B", "8MB"]
