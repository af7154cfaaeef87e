#!/bin/sh
# postgres.sh FOLDER PORT PASSWORD: runs a new PostgreSQL on loopback, with TLS, SCRAM and the user `shop`, until it is killed.
# Creates FOLDER.
set -eu

# Debian keeps the server's programs out of PATH.
for programs in /usr/lib/postgresql/*/bin; do PATH=$programs:$PATH; done
mkdir -m 700 "$1"
cd "$1"
echo "$3" >password
port=$2
openssl req -x509 -newkey rsa:2048 -nodes -days 1 -subj /CN=localhost -keyout key -out certificate
chmod 600 key

# PostgreSQL refuses to run as root.
set -- env
if [ "$(id -u)" = 0 ]; then
    chown -R nobody .
    set -- setpriv --reuid nobody --regid "$(id -g nobody)" --clear-groups
fi
"$@" initdb --no-sync --no-locale --username shop --auth scram-sha-256 --pwfile password data
exec "$@" postgres -D data -h 127.0.0.1 -p "$port" -k '' -c fsync=off -c dynamic_shared_memory_type=mmap \
    -c ssl=on -c ssl_key_file=../key -c ssl_cert_file=../certificate
