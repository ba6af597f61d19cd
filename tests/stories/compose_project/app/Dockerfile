FROM base
COPY state /www/cgi-bin/
RUN chmod 755 /www/cgi-bin/state && mkdir /reports && echo from the image >/reports/first
