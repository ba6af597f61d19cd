"""Runs HAProxy and the servers behind both proxies, until standard input ends. Ports are in the environment, files in
the working directory."""

import hashlib
import json
import os
import select
import signal
import subprocess
import sys
import time
from concurrent.futures import ThreadPoolExecutor

HERE = os.path.dirname(os.path.abspath(__file__))
NGINX = """
daemon off; master_process off; pid nginx.pid; error_log stderr crit;
events {}
http {
  access_log off; client_body_temp_path .; proxy_temp_path .; fastcgi_temp_path .; uwsgi_temp_path .; scgi_temp_path .;
  server {
    listen 127.0.0.1:%s;
    root .; client_max_body_size 1m; gzip on; gzip_types *; etag off; absolute_redirect off;
    location /target { return 200 $request_uri; }
    location /empty { return 204; }
    location /trailer { add_trailer X-Sum 7; return 200 text; }
    location /drop { return 444; }
  }
}
"""
logins, waiting = set(), set()


def app(environ, respond):
    """For gunicorn. Answers with what it has received."""
    path, connection = environ["PATH_INFO"], environ["gunicorn.socket"]
    body, status, headers = environ["wsgi.input"].read(), "200 OK", [("X-App", "1")]
    seen = {name: value for name, value in environ.items() if name.startswith(("HTTP_", "CONTENT_"))}
    seen.update(method=environ["REQUEST_METHOD"], target=environ["RAW_URI"], body=hashlib.sha1(body).hexdigest())
    if path == "/slow":
        time.sleep(0.05)
    elif path == "/peer":
        seen = environ["REMOTE_PORT"]
    elif path == "/redirect":
        status, headers = "302 Found", [("Location", "/login")]
    elif path == "/cookies":
        headers = [("Set-Cookie", "a=1"), ("Set-Cookie", "b=2")]
    elif path == "/hints":
        connection.sendall(b"HTTP/1.1 103 Early Hints\r\nLink: </a.css>\r\n\r\n")
    elif path == "/broken":
        connection.sendall(b"HTTP/1.1 200 OK\r\nContent-Length: 100\r\n\r\npart")
        connection.shutdown(2)
    elif path == "/login":
        # As with NTLM, the login belongs to the connection.
        if "HTTP_AUTHORIZATION" in environ:
            logins.add(connection)
        if connection not in logins:
            status, headers = "401 Unauthorized", [("WWW-Authenticate", environ["QUERY_STRING"])]
    elif path == "/poll":
        waiting.add(connection)
        select.select([connection], [], [], 30)
        waiting.remove(connection)
    elif path == "/waiting":
        seen = len(waiting)
    text = json.dumps(seen, sort_keys=True).encode()
    respond(status, headers if path == "/chunked" else headers + [("Content-Length", str(len(text)))])
    return [text[:1], text[1:]]


def serve_grpc():
    import grpc

    def fail(request, context):
        context.set_trailing_metadata([("detail", "7")])
        context.abort(grpc.StatusCode.NOT_FOUND, "no such item")

    methods = {
        "Get": grpc.unary_unary_rpc_method_handler(lambda request, _: request),
        "Fail": grpc.unary_unary_rpc_method_handler(fail),
        "Chat": grpc.stream_stream_rpc_method_handler(lambda requests, _: (it.upper() for it in requests)),
        "Export": grpc.unary_stream_rpc_method_handler(lambda *_: iter(lambda: bytes(60000), None)),
    }
    handlers = [grpc.method_handlers_generic_handler("shop.Stock", methods)]
    server = grpc.server(ThreadPoolExecutor(64), handlers, options=[("grpc.max_concurrent_streams", 4)])
    server.add_insecure_port("127.0.0.1:" + os.environ["GRPC_PORT"])
    server.start()
    return server


def main():
    with open("nginx.conf", "w") as file:
        file.write(NGINX % os.environ["NGINX_PORT"])
    for name, content in ("index.html", b"hello " * 100), ("large", bytes(range(256)) * 20000):
        with open(name, "wb") as file:
            file.write(content)
    gunicorn = [sys.executable, "-m", "gunicorn", "--pythonpath", HERE, "--log-level=critical", "servers:app", "--bind"]
    commands = [
        ["haproxy", "-q", "-f", HERE + "/haproxy.cfg"],
        ["nginx", "-p", ".", "-e", "stderr", "-c", "nginx.conf"],
        gunicorn + ["127.0.0.1:" + os.environ["GUNICORN_PORT"], "--threads=16", "--keep-alive=30"],
        gunicorn + ["127.0.0.1:" + os.environ["SMALL_PORT"], "--backlog=5"],
    ]
    os.setpgid(0, 0)
    try:
        _servers = [subprocess.Popen(command, stdin=subprocess.DEVNULL) for command in commands], serve_grpc()
        sys.stdin.read()
    finally:
        os.killpg(0, signal.SIGKILL)


if __name__ == "__main__":
    main()
