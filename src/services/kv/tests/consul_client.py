"""Uses the store with py-consul. Arguments: the ports of two schedulers; the token is in the environment."""

import os
import sys
from concurrent.futures import ThreadPoolExecutor

import consul
from consul.exceptions import ACLPermissionDenied, BadRequest, ClientError


def client(port, token=os.environ["TOKEN"]):
    return consul.Consul(host="127.0.0.1", port=int(port), token=token).kv


def refused(error, call, *arguments, **options):
    try:
        call(*arguments, **options)
    except error:
        return True
    return False


def increment(port):
    kv = client(port)
    for _ in range(10):
        while True:
            item = kv.get("shop/count")[1]
            if kv.put("shop/count", str(int(item["Value"]) + 1), cas=item["ModifyIndex"]):
                break


one, other = client(sys.argv[1]), client(sys.argv[2])
index, item = one.get("shop/a")
assert item is None and int(index) >= 1

assert one.put("shop/a", b"\x00\xff", flags=2**64 - 1)
index, item = other.get("shop/a")
assert (item["Value"], item["Flags"], item["ModifyIndex"]) == (b"\x00\xff", 2**64 - 1, int(index))
assert other.put("shop/a", b"\x00\xff", flags=2**64 - 1) and one.get("shop/a")[0] == index
assert not other.put("shop/a", "x", cas=0) and not other.delete("shop/a", cas=int(index) + 1)

assert one.put("shop/dir/", None) and one.put("shop/dir/é b", "1")
assert other.get("shop/dir/")[1]["Value"] is None
assert other.get("shop/", keys=True, separator="/")[1] == ["shop/a", "shop/dir/"]
assert [item["Key"] for item in other.get("shop/dir", recurse=True)[1]] == ["shop/dir/", "shop/dir/é b"]

with ThreadPoolExecutor(4) as threads:
    # A blocking read ends with its time, or with a change of its keys.
    index, _ = other.get("shop/dir/", recurse=True)
    assert other.get("shop/dir/", recurse=True, index=index, wait="50ms")[0] == index
    waiting = threads.submit(other.get, "shop/dir/", recurse=True, index=index, wait="60s")
    assert one.put("shop/count", "0") and not waiting.done()
    assert one.delete("shop/dir/", recurse=True)
    later, items = waiting.result(timeout=30)
    assert items is None and int(later) > int(index)

    list(threads.map(increment, sys.argv[1:] * 2))
    assert one.get("shop/count")[1]["Value"] == b"40"

assert one.put("shop/large", "v" * 512 * 1024)
assert refused(ClientError, one.put, "shop/large", "v" * (512 * 1024 + 1))
assert refused(BadRequest, one.put, "shop/lock", "", acquire="session")
assert refused(ACLPermissionDenied, one.put, "other", "1")
assert refused(ACLPermissionDenied, one.get, "", recurse=True)
assert refused(ACLPermissionDenied, client(sys.argv[1], "mft_unknown").get, "shop/a")
