# The image of all apps in pg.yml.
FROM debian:13-slim
ARG PACKAGES="postgresql-17 patroni python3-etcd etcd-server etcd-client haproxy"
RUN apt-get update \
    && DEBIAN_FRONTEND=noninteractive apt-get install -y --no-install-recommends $PACKAGES \
    && rm -rf /var/lib/apt/lists/* /var/lib/postgresql/17 /etc/postgresql/17
COPY *.sh haproxy.cfg patroni.yml /opt/pg/
RUN chmod -R 755 /opt/pg
ENV PATH=/opt/pg:/usr/lib/postgresql/17/bin:$PATH LANG=C.UTF-8 PATRONICTL_CONFIG_FILE=/opt/pg/patroni.yml
USER postgres
