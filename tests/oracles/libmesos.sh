#!/bin/sh
# Installs Mesos' own scheduler driver into `target`, unless it is there, and prints the path of a Python 2.7 that can
# import it. It is published only for x86_64.
set -eu

here=$(cd "$(dirname "$0")/../.." && pwd)
home=$here/target/oracles/libmesos-1.11.0

mkdir -p "$here/target/oracles"
# Tests may run this script at the same time.
exec 9>"$home.lock"
flock 9
if [ ! -e "$home/.complete" ]; then
    rm -rf "$home"
    mkdir "$home"
    cd "$home"
    python=$("$here/tests/oracles/python2.sh")
    wheels="-m pip install --quiet --disable-pip-version-check --no-compile --only-binary :all:"
    # The driver needs an OpenSSL and a libcurl that Debian does not have. The wheels of psycopg2 and pycurl contain them.
    # shellcheck disable=SC2086
    "$python" $wheels --target site protobuf==3.17.3 psycopg2-binary==2.7.7 && python3 $wheels --target curl --python-version 3.11 pycurl==7.45.3
    mkdir eggs lib
    "$python" -m easy_install --quiet --multi-version --no-deps --always-unzip --install-dir eggs \
        mesos.scheduler==1.11.0 mesos.interface==1.11.0
    for egg in eggs/*.egg; do cp -r "$egg/mesos" site/; done
    : >site/google/__init__.py
    : >site/mesos/__init__.py
    download() { apt-get download -qq libsvn1 libapr1 libaprutil1 libutf8proc2 libsasl2-2 libsasl2-modules; }
    download 2>/dev/null || { apt-get update -qq && download; }
    for package in *.deb; do dpkg-deb -x "$package" debian; done
    cp -a debian/usr/lib/x86_64-linux-gnu/* site/psycopg2/.libs/* curl/pycurl.libs/* lib/
    (cd lib && ln -s libssl-*.1.0.2q libssl.so.1.0.0 && ln -s libcrypto-*.1.0.2q libcrypto.so.1.0.0 && ln -s libcurl-* libcurl.so.4)
    rm -r eggs debian curl ./*.deb
    cat >python <<END
#!/bin/sh
home=\$(dirname "\$0")
PYTHONPATH=\$home/site LD_LIBRARY_PATH=\$home/lib SASL_PATH=\$home/lib/sasl2 exec '$python' -B -u "\$@"
END
    chmod +x python
    ./python -c 'import mesos.scheduler'
    : >.complete
fi >&2
echo "$home/python"
