"""POST / signs the guest book, GET / reads it, and the worker approves each entry."""

import os
import sys
import time
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer

import psycopg


def query(sql, *values):
    with psycopg.connect(os.environ["DATABASE_URL"]) as connection:
        cursor = connection.execute(sql, values)
        return cursor.fetchall() if cursor.description else []


class Handler(BaseHTTPRequestHandler):
    def do_GET(self):
        entries = query("select text from entries where approved order by id desc limit 20")
        self.send_response(200)
        self.send_header("Content-Type", "text/plain; charset=utf-8")
        self.end_headers()
        self.wfile.write("".join(f"{text}\n" for (text,) in entries).encode())

    def do_POST(self):
        length = min(int(self.headers.get("Content-Length", 0)), 1000)
        query("insert into entries (text) values (%s)", self.rfile.read(length).decode(errors="replace"))
        self.send_response(204)
        self.end_headers()


match sys.argv[1:]:
    case ["migrate"]:
        query("create table if not exists entries (id serial, text text, approved bool default false)")
    case ["work"]:
        while True:
            query("update entries set approved = true where not approved")
            time.sleep(1)
    case _:
        ThreadingHTTPServer(("", 8000), Handler).serve_forever()
