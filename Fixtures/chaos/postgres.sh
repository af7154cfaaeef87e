#!/bin/sh
# Usage: postgres.sh FOLDER PORT PASSWORD
#
# Creates a PostgreSQL database in the new directory FOLDER, and serves it on loopback until the script is killed.
# The server supports TLS, and authenticates the user `shop` with SCRAM.
set -eu

# Debian installs the server's executables outside PATH.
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
