#!/bin/sh
# Runs the bundled HAProxy with its own libraries, and without the host's OpenSSL settings, which may be for another
# version. lib/haproxy is the dynamic loader: the process gets its name.
top=${0%/*}/..
export OPENSSL_CONF=/dev/null
exec "$top/lib/haproxy" --inhibit-cache --library-path "$top/lib" "$top/libexec/haproxy" "$@"
