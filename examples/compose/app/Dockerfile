FROM python:3.13-alpine
RUN pip install --no-cache-dir "psycopg[binary]"
COPY guestbook.py /
USER nobody
ENTRYPOINT ["python", "-u", "/guestbook.py"]
