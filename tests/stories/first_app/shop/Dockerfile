FROM base
COPY index.cgi /www/cgi-bin/
COPY migrate nightly ./
CMD ["httpd", "-f", "-p", "8000", "-h", "/www"]
