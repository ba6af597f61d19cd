"""POST /N with a text stores row N. GET /rows lists the numbers."""
from contextlib import closing
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer

import psycopg2


def query(statement, *values):
    with closing(psycopg2.connect("")) as connection, connection, connection.cursor() as cursor:
        cursor.execute(statement, values)
        return "".join(f"{row[0]}\n" for row in cursor)


class Handler(BaseHTTPRequestHandler):
    def do_GET(self):
        self.answer(200, query("SELECT number FROM orders") if self.path == "/rows" else "")

    def do_POST(self):
        text = self.rfile.read(int(self.headers["Content-Length"])).decode()
        try:
            self.answer(200, query("INSERT INTO orders VALUES (%s, %s) RETURNING number", self.path[1:], text))
        except psycopg2.Error as error:
            self.answer(500, str(error))

    def answer(self, status, text):
        self.send_response_only(status)
        self.send_header("Content-Length", len(text.encode()))
        self.end_headers()
        self.wfile.write(text.encode())


ThreadingHTTPServer(("", 8000), Handler).serve_forever()
