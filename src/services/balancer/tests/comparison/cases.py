"""Runs the cases against the proxy whose port is the argument. Prints JSON: for each case, whether it has the expected
result, and all that client and server have seen."""

import base64
import hashlib
import http.client
import json
import queue
import socket
import sys
import time
from collections import Counter
from concurrent.futures import ThreadPoolExecutor

import grpc

PORT = int(sys.argv[1])
# They differ between two responses or between two correct proxies.
IGNORED = {"date", "server", "connection", "keep-alive"}
NGINX, APP = "nginx.example.com", "gunicorn.example.com"
PROXY_V2 = b"\r\n\r\n\0\r\nQUIT\n\x21\x11\0\x0c\xc0\0\x02\x07\xc0\0\x02\x01\xdc\x04\x01\xbb"


def request(host, line, *headers, body=b"", version="HTTP/1.1"):
    length = [f"Content-Length: {len(body)}"] if body and not any("chunked" in it for it in headers) else []
    head = [f"{line} {version}", *([f"Host: {host}"] if host else []), *headers, *length, "", ""]
    return "\r\n".join(head).encode("latin-1") + body


def login(text):
    return "Authorization: Basic " + base64.b64encode(text.encode()).decode()


class Connection:
    def __init__(self, source="127.0.0.1"):
        self.socket = socket.create_connection(("127.0.0.1", PORT), 30, (source, 0))
        self.file = self.socket.makefile("rb")

    def ask(self, data):
        self.socket.sendall(data)
        return self.response(data.startswith(b"HEAD"))

    def response(self, is_head=False):
        """Of the proxy's own answers, only what clients act on."""
        status, headers = int(self.file.readline().split()[1]), http.client.parse_headers(self.file)
        body, trailers = b"", []
        if is_head or status in (100, 103, 204, 304):
            pass
        elif headers["Transfer-Encoding"]:
            while size := int(self.file.readline(), 16):
                body += self.file.read(size + 2)[:-2]
            trailers = http.client.parse_headers(self.file).items()
        else:
            body = self.file.read(int(headers["Content-Length"] or -1))
        if not headers["Server"] and status >= 300:
            return [status, headers["Location"], headers["WWW-Authenticate"]]
        text = body.decode("latin-1").replace(f'"{PORT}"', "null")
        text = text if len(text) < 999 else hashlib.sha1(text.encode()).hexdigest()
        fields = [(name.lower(), value) for name, value in headers.items() if name.lower() not in IGNORED]
        if headers["X-App"]:
            fields = [field for field in fields if field[0] != "content-length"]
        return [status, sorted(fields, key=lambda field: field[0]), text, trailers]


def ask(*arguments, **options):
    return Connection().ask(request(*arguments, **options))


def at_once(count, action):
    with ThreadPoolExecutor(count) as threads:
        return sorted(Counter(threads.map(lambda _: action(), range(count))))


def on_one_connection(*requests):
    connection = Connection()
    return [part for data in requests for part in connection.ask(data)]


def pipelined(*requests):
    connection = Connection()
    connection.socket.sendall(b"".join(requests))
    return [part for _ in requests for part in connection.response()]


def half_closed():
    connection = Connection()
    connection.socket.sendall(request(NGINX, "GET /target"))
    connection.socket.shutdown(socket.SHUT_WR)
    return connection.response()


def hints():
    connection = Connection()
    first = connection.ask(request(APP, "GET /hints"))
    return first if first[0] == 200 else connection.response() + first


def expectation(host, size):
    connection = Connection()
    first = connection.ask(request(host, "PUT /", "Expect: 100-continue", f"Content-Length: {size}"))
    return [100] + connection.ask(bytes(size)) if first[0] == 100 else first


def upload_refusals(host, size):
    """Each request gets an answer, on a connection that is open unless the proxy has announced its end."""
    connection, statuses = http.client.HTTPConnection("127.0.0.1", PORT, 30), set()
    for _ in range(10):
        connection.request("POST", "/", bytes(size), {"Host": host})
        response = connection.getresponse()
        statuses.add(response.status)
        response.read()
    return sorted(statuses)


def uploads_share_connections():
    connection = Connection()
    peers = {connection.ask(request(APP, "POST /peer", body=bytes(100000)))[2] for _ in range(20)}
    return [len(peers) < 10]


def login_of_connection(scheme):
    user, line = Connection(), "GET /login?" + scheme
    steps = [[], [f"Authorization: {scheme} dXNlcg=="], []]
    own = [user.ask(request(APP, line, *headers))[0] for headers in steps]
    strangers = {ask(APP, line)[0] for _ in range(16)}
    return [own + sorted(strangers) + [user.ask(request(APP, line))[0]]]


def client_leaves():
    connection = Connection()
    connection.socket.sendall(request(APP, "GET /poll"))
    while ask(APP, "GET /waiting")[2] != "1":
        time.sleep(0.05)
    connection.socket.shutdown(socket.SHUT_RDWR)
    end = time.time() + 8
    while (count := ask(APP, "GET /waiting")[2]) != "0" and time.time() < end:
        time.sleep(0.1)
    return [int(count)]


def channel():
    options = [("grpc.default_authority", "grpc.example.com"), ("grpc.use_local_subchannel_pool", 1), ("grpc.enable_http_proxy", 0)]
    return grpc.insecure_channel(f"127.0.0.1:{PORT}", options)


def call(method, message, through=None):
    try:
        return ["OK", len((through or channel()).unary_unary("/shop.Stock/" + method)(message, timeout=20))]
    except grpc.RpcError as error:
        return [error.code().name, error.details(), [list(it) for it in error.trailing_metadata() if it[0] not in IGNORED]]


def chat():
    outbox, answers, own = queue.Queue(), [], channel()
    inbox = own.stream_stream("/shop.Stock/Chat")(iter(outbox.get, None), timeout=20)
    for word in b"one", b"two":
        outbox.put(word)
        answers.append(next(inbox).decode())
    outbox.put(None)
    return answers + list(inbox)


def beside_slow_readers():
    """More streams than the server allows on a connection, each with a full window."""
    channels = [channel() for _ in range(12)]
    paused = [own.unary_stream("/shop.Stock/Export")(b"", timeout=60) for own in channels]
    assert all(next(stream) for stream in paused)
    return at_once(4, lambda: call("Get", b"x")[0])


CHUNKED = b"3\r\none\r\n3\r\ntwo\r\n0\r\n"
# The name, the first thing that the balancer must show, and the case.
CASES = [
    ("file", 200, lambda: ask(NGINX, "GET /")),
    ("large file", 200, lambda: ask(NGINX, "GET /large")),
    ("HEAD", 200, lambda: on_one_connection(request(NGINX, "HEAD /large"), request(NGINX, "GET /target"))),
    ("range", 206, lambda: ask(NGINX, "GET /large", "Range: bytes=65-70")),
    ("compressed", 200, lambda: ask(NGINX, "GET /", "Accept-Encoding: gzip")),
    ("no content", 204, lambda: on_one_connection(request(NGINX, "GET /empty"), request(NGINX, "GET /target"))),
    ("error of the app", 404, lambda: ask(NGINX, "GET /missing")),
    ("chunked response", 200, lambda: ask(APP, "GET /chunked")),
    ("two cookies", 200, lambda: ask(APP, "GET /cookies", "Cookie: a=1; b=2")),
    ("forged client", 200, lambda: ask(APP, "GET /", "X-Forwarded-For: 192.0.2.1", "X-Forwarded-Proto: https")),
    ("forged client in other headers", 200, lambda: ask(APP, "GET /", "X-Real-IP: 192.0.2.1", "Proxy: other")),
    ("header for one hop", 200, lambda: ask(APP, "GET /", "Connection: X-Hop", "X-Hop: 1")),
    ("large header", 200, lambda: ask(APP, "GET /", "Cookie: " + "x" * 8000)),
    ("HTTP/1.0", 200, lambda: ask(NGINX, "GET /target", version="HTTP/1.0")),
    ("host with a port", 200, lambda: ask(APP.upper() + ":81", "GET /")),
    ("unusual method", 200, lambda: ask(APP, "PROPFIND /a%2Fb;c=1?d=%20")),
    ("UTF-8 in the target", 200, lambda: ask(NGINX, "GET /target/\xc3\xa4?q=\xc3\xa4")),
    ("JSON in the query", 200, lambda: ask(NGINX, 'GET /target?q={"size":1}&price>5')),
    ("JSON in the query after uploads", 200, lambda: on_one_connection(
        request(APP, "POST /", "Transfer-Encoding: chunked", body=CHUNKED + b"\r\n"), request(APP, "POST /", body=b'GET /?" '),
        request(NGINX, 'GET /target?"'))[8:]),
    ("backtick in the path", 200, lambda: ask(NGINX, "GET /target/`a`")),
    ("body like a request line", 200, lambda: on_one_connection(*[request(APP, "POST /", body=b'GET /?"<> ' * 30000)] * 2)),
    ("pipeline", 200, lambda: pipelined(request(NGINX, "GET /target?1"), request(APP, "PUT /", body=b"x"), request(NGINX, "GET /target?2"))),
    ("half-closed client", 200, half_closed),
    ("malformed request", 400, lambda: Connection().ask(b"GET /a b HTTP/1.1\r\n\r\n")),
    ("two lengths", 400, lambda: ask(APP, "POST /", "Content-Length: 2", body=b"x")),
    ("upload", 200, lambda: ask(APP, "POST /", body=bytes(3000000))),
    ("chunked upload", 200, lambda: ask(APP, "POST /", "Transfer-Encoding: chunked", body=CHUNKED + b"\r\n")),
    ("uploads share connections", True, uploads_share_connections),
    ("upload that the app refuses", 413, lambda: upload_refusals(NGINX, 1100000)),
    ("upload to a stopped app", 503, lambda: upload_refusals("stopped.example.com", 50000)),
    ("accepted expectation", 100, lambda: expectation(APP, 5000)),
    ("refused expectation", 413, lambda: expectation(NGINX, 50000000)),
    ("early hints", 200, hints),
    ("trailer without announcement", 200, lambda: ask(NGINX, "GET /trailer", "TE: trailers")),
    ("app closes without a response", 502, lambda: ask(NGINX, "POST /drop", body=b"x")),
    ("app breaks its response off", 200, lambda: ask(APP, "GET /broken")),
    ("burst at a short listen queue", [200], lambda: [at_once(30, lambda: ask("small.example.com", "POST /slow", body=b"x")[0])]),
    ("NTLM", [401, 200, 200, 401, 200], lambda: login_of_connection("NTLM")),
    ("Negotiate", [401, 200, 200, 401, 200], lambda: login_of_connection("Negotiate")),
    ("client leaves a long poll", 0, client_leaves),
    ("prefix", 200, lambda: ask("big.saas.test", "GET /auth/tokens?a=1")),
    ("only the prefix", "/", lambda: [json.loads(ask("big.saas.test", "GET /auth")[2])["target"]]),
    ("prefix within a segment", "/authors", lambda: [json.loads(ask("big.saas.test", "GET /authors")[2])["target"]]),
    ("redirect below a prefix", ["/auth/login"], lambda: [[it[1] for it in ask("big.saas.test", "GET /auth/redirect")[1] if it[0] == "location"]]),
    ("wildcard beside a path", 200, lambda: ask("big.saas.test", "GET /")),
    ("default app", 200, lambda: ask("other.test", "GET /target")),
    ("default app without a host", 200, lambda: ask("", "GET /target", version="HTTP/1.0")),
    ("no password", 401, lambda: ask("guarded.example.com", "GET /")),
    ("right password", 200, lambda: ask("guarded.example.com", "GET /", login("alice:secret"))),
    ("wrong password", 401, lambda: ask("guarded.example.com", "GET /", login("alice:Secret"))),
    ("wrong user", 401, lambda: ask("guarded.example.com", "GET /", login("bob:secret"))),
    ("headers", 200, lambda: ask("headers.example.com", "GET /", "Cookie: a=1", "X-Tenant: other")[::2]),
    ("headers of the response", True, lambda: [("x-frame-options", "DENY") in (it := ask("headers.example.com", "GET /")[1]) and "x-app" not in dict(it)]),
    ("redirect from the root", 301, lambda: ask("root.example.com", "GET /")),
    ("redirect to another name", 301, lambda: ask("old.example.com", "GET /a?b")),
    ("redirect to HTTPS", 301, lambda: ask("secure.example.com", "GET /a?b")),
    ("redirect of a POST", 308, lambda: ask("secure.example.com", "POST /", body=b"x")),
    ("PROXY protocol 1", 200, lambda: Connection("127.0.0.2").ask(
        b"PROXY TCP4 192.0.2.7 192.0.2.1 56324 443\r\n" + request(APP, "GET /", "X-Forwarded-For: 10.0.0.1"))),
    ("PROXY protocol 2", 200, lambda: Connection("127.0.0.2").ask(PROXY_V2 + request(APP, "GET /"))),
    ("PROXY protocol of a stranger", 400, lambda: Connection().ask(b"PROXY TCP4 192.0.2.7 192.0.2.1 1 443\r\n" + request(APP, "GET /"))),
    ("gRPC", "OK", lambda: call("Get", bytes(3000000))),
    ("gRPC error", "NOT_FOUND", lambda: call("Fail", b"")),
    ("gRPC in both directions", "ONE", chat),
    ("gRPC on one channel", ["OK"], lambda: (lambda own: [at_once(16, lambda: call("Get", b"x", own)[0])])(channel())),
    ("gRPC beside slow readers", "OK", beside_slow_readers),
]

results = {}
for name, expected, case in CASES:
    try:
        seen = case()
    except Exception as error:
        seen = [repr(error)]
    results[name] = {"is_expected": seen[0] == expected, "seen": seen}
print(json.dumps(results))
