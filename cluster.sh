#!/usr/bin/env bash
#
# Redis servers on loopback for swift-redlock, and the project's checks and demo: see `./cluster.sh help`.
# Runs in bash 3.2, which macOS has: no associative arrays, and an array that may be empty is ${name[@]+"${name[@]}"}.
#
# A state directory has settings (the cluster exists while this file does), password, tls/, and for each node node-I/
# with redis.conf, pid, log and data/. A Cluster node also has nodes.conf there, so that `wipe` leaves it its identity.

set -euo pipefail
ROOT=$(cd "$(dirname "${BASH_SOURCE[0]}")" && pwd)
# Without this trap, bash continues after Ctrl-C if the interrupted command exits successfully.
trap 'exit 130' HUP INT TERM
KIND=plain NODES=5 PORT=7101 APPENDONLY=no TLS=no PASSWORD=''

usage() {
    cat <<'EOF'
usage: ./cluster.sh [--dir DIR] VERB [...]

Runs Redis or Valkey servers on 127.0.0.1 for development, as independent
nodes, a Sentinel group or a Redis Cluster. Also builds and tests the project.

servers:
  up [OPTIONS]    start new nodes, which can vote immediately. Does nothing if
                  they are already running with the same options. If a node
                  restarts later, its votes are ignored for about a minute
    --nodes N       the number of nodes (default: 5)
    --port PORT     the first of the nodes' consecutive ports (default: 7101)
    --appendonly no|everysec|always
                    the data that survives a crash: none, all but the last
                    second, or all (default: no)
    --password PW   require this password. Use - to read it from standard
                    input, which keeps it off the command line
    --tls           accept only TLS, using a temporary CA for this cluster
    --sentinel      start a Sentinel group: a primary (node 1), a replica
                    (node 2) and three Sentinels (nodes 3 to 5)
    --cluster       start a Redis Cluster of three primaries and three replicas
                    --sentinel and --cluster need Redis 7 or Valkey. With
                    either, locking pauses for about a minute after a failover,
                    and when you first use a custom key prefix
  down            stop all nodes and delete their state. Stop your clients
                  first, because the next `up` starts nodes that don't know
                  about the locks that those clients hold
  status          show the state of each node
  env             print `export REDLOCK_NODES=...`, for use with eval
  logs I [-f]     show the end of node I's log, or follow it with -f

faults:
  kill I          crash node I (SIGKILL)
  start I         restart dead node I, with the same options and its saved data
  wipe I          restart node I without data, killing it first if necessary
  pause I         suspend node I (SIGSTOP). Its connections stay open, but it
                  doesn't respond
  resume I        resume node I after `pause`

project:
  demo [ARGS]     build and run the flash sale demo, which starts and stops its
                  own servers. ARGS are passed to FlashSale
  test [ARGS]     build and run the tests. ARGS are passed to `swift test`. The
                  last line is the result. Failed tests are listed above it,
                  with a command to rerun them. The log is .build/test.log
    --long          also run the long checks, as CI does: linters, the
                    documentation build, a chaos suite, simulator seeds,
                    mutants, the model checker, the proof, and slow procedures
  docs [DIR]      build the documentation site in DIR (default: .build/docs).
                  Fails on any warning or broken link
  package [DIR]   package the `redlock` command for machines without Swift or
                  hiredis. Writes an archive and, on Debian, a .deb file to DIR
                  (default: .build/package)
  setup           install any missing test dependencies: hiredis, Redis, Z3,
                  openssl, strace and linters. demo, test, docs and package
                  install what they need automatically. Without apt-get or
                  brew, these commands list what you need to install
    --long          also install PostgreSQL, MariaDB, Prometheus and BusyBox,
                    for the long checks
  help            show this help

Nodes are numbered from 1. A cluster's state is stored in .cluster, next to
this script. To use another directory, pass --dir DIR before or after the verb.
You can run multiple clusters if their directories and ports differ. Everything
after `--` is passed to FlashSale or `swift test`.

examples:
  ./cluster.sh up && eval "$(./cluster.sh env)"
  ./cluster.sh kill 2; ./cluster.sh status; ./cluster.sh start 2
  ./cluster.sh up --sentinel && ./cluster.sh kill 1 && sleep 5 &&
      ./cluster.sh status
  ./cluster.sh --dir /tmp/tls up --port 7201 --nodes 3 --tls --password s3cret
  ./cluster.sh test --filter RedlockCoreTests
  ./cluster.sh demo -- --help

exit status: 0 for success, 1 for failure, and 2 for a usage error. demo and
test exit with the status of FlashSale and swift.
EOF
}

have() { command -v "$1" >/dev/null; }
need_swift() { have swift || fail "swift is missing: https://www.swift.org/install"; }
fail() { echo "cluster.sh: $*" >&2; exit 1; }
usage_error() { printf 'cluster.sh: %s\nsee: ./cluster.sh help\n' "$*" >&2; exit 2; }

# --- tools -----------------------------------------------------------------------------------------------------------

# redis server|cli ARGS: runs that program of Redis, or else Valkey's.
redis() { if have "redis-$1"; then "redis-$1" "${@:2}"; else "valkey-$1" "${@:2}"; fi; }

# Installs those of the tools that are missing, or fails with the command that does.
provide() { "$BASH" "$ROOT/.ci/install" "$@"; }

# Like `provide`, but installs nothing. A copy of this script outside the repository starts nodes without this check.
need() { [ ! -f "$ROOT/.ci/install" ] || provide --check "$@"; }

TEST_TOOLS=(hiredis redis-server redis-cli openssl ca-certificates strace ps python3)
LINTERS=(flake8 mypy shellcheck)
LONG_TOOLS=(postgresql mariadb psycopg2 pymysql promtool busybox)

# --- settings --------------------------------------------------------------------------------------------------------

is_number() { [[ $1 =~ ^[1-9][0-9]{0,4}$ ]]; }

# Prints what is wrong with the settings, or nothing if they are valid. Call this before any arithmetic on them, because
# bash executes command substitutions that it finds in an arithmetic expression.
settings_error() {
    if ! is_number "$NODES" || [ "$NODES" -gt 100 ]; then
        echo "--nodes is 1 to 100, not '$NODES'"
    elif ! is_number "$PORT" || [ $((PORT + NODES - 1)) -gt 65535 ]; then
        echo "--port '$PORT': the ports of all $NODES nodes must be within 1..65535"
    elif [[ " no everysec always " != *" $APPENDONLY "* ]]; then
        echo "--appendonly is no, everysec or always, not '$APPENDONLY'"
    elif [[ " plain sentinel cluster " != *" $KIND "* ]]; then
        echo "the kind is plain, sentinel or cluster, not '$KIND'"
    elif [ "$KIND" = cluster ] && [ $((PORT + NODES - 1 + 10000)) -gt 65535 ]; then
        echo "--port '$PORT': a Cluster node also needs the port 10000 above its own, within 1..65535"
    fi
}

# A redis.conf can run programs, so no other user may be able to write to the state directory.
check_directory() {
    [ -z "$(find "$DIR/." -prune ! -user "$(id -u)")" ] || fail "$DIR belongs to another user: choose another --dir"
    [ -z "$(find "$DIR/." -prune \( -perm -020 -o -perm -002 \))" ] ||
        fail "other users can write in $DIR: run chmod go-w $(printf %q "$DIR"), or choose another --dir"
}

load() {
    local key value
    KIND=plain # Settings files of independent nodes may lack this key.
    [ -f "$DIR/settings" ] || fail "no cluster in $DIR; first run: $ME up"
    check_directory
    while IFS='=' read -r key value; do
        case $key in
            kind) KIND=$value ;;
            nodes) NODES=$value ;;
            port) PORT=$value ;;
            appendonly) APPENDONLY=$value ;;
            tls) TLS=$value ;;
        esac
    done <"$DIR/settings"
    [ -z "$(settings_error)" ] || fail "$DIR/settings is damaged: $(settings_error); delete it, and stop its redis-servers by hand"
    PASSWORD=$(cat "$DIR/password" 2>/dev/null || true)
}

# --- nodes -----------------------------------------------------------------------------------------------------------

port() { echo $((PORT + $1 - 1)); }
node_numbers() { seq 1 "$NODES"; }
is_sentinel() { [ "$KIND" = sentinel ] && [ "$1" -ge 3 ]; }
is_before_redis_7() { [[ $(redis server --version) = *v=[2-6].* ]]; }

# Whether the server refuses a Cluster bus without TLS by default: Redis 8.12, whose release candidates are numbered 8.11.
protects_cluster_bus() {
    [[ $(redis server --version) =~ ^Redis\ server\ v=([0-9]+)\.([0-9]+) ]] && ((BASH_REMATCH[1] * 1000 + BASH_REMATCH[2] >= 8011))
}

described() {
    case $KIND in
        sentinel) printf 'a Sentinel group of ' ;;
        cluster) printf 'a Redis Cluster of ' ;;
    esac
    echo "$NODES node(s) on 127.0.0.1, from port $PORT on"
}

# Prints a node's state: up, paused or dead. A reused pid is recognized by its process title, which lacks our address.
state() {
    local title=127.0.0.1:$((PORT + $1 - 1))
    case $(ps -o state= -o args= -p "$(cat "$DIR/node-$1/pid" 2>/dev/null)" 2>/dev/null || true) in
        T*"$title"*) echo paused ;;
        [!Z]*"$title"*) echo up ;;
        *) echo dead ;;
    esac
}

# Retries a command until it succeeds, for up to ten seconds.
wait_until() {
    local tick
    for ((tick = 0; tick < 200; tick++)); do
        ! "$@" || return 0
        sleep 0.05
    done
    return 1
}

has_state() { [ "$(state "$1")" = "$2" ]; }
# Sends a signal to a node, unless it is dead: its pid file may name another process by then.
send() { has_state "$2" dead || kill -s "$1" "$(cat "$DIR/node-$2/pid")"; }

# escaped PREFIX TEXT: prints TEXT with each special byte as PREFIX and two hex digits: `%` for URLs, `\x` for
# redis.conf.
escaped() {
    local byte
    for byte in $(printf %s "$2" | od -An -v -tx1); do
        case $byte in
            3[0-9] | 4[1-9a-f] | 5[0-9af] | 6[1-9a-f] | 7[0-9ae] | 2[de]) printf '%b' "\\x$byte" ;;
            *) printf %s "$1$byte" ;;
        esac
    done
}

configure() {
    local home=$DIR/node-$1 tls=$DIR/tls
    mkdir -p "$home/data"
    {
        printf '%s\n' "bind 127.0.0.1" "daemonize yes" 'save ""' "maxmemory-policy noeviction"
        printf '%s "%s"\n' dir "$home/data" pidfile "$home/pid" logfile "$home/log"
        if [ "$TLS" = yes ]; then
            printf '%s\n' "port 0" "tls-port $(port "$1")" "tls-auth-clients no"
            printf '%s "%s"\n' tls-ca-cert-file "$tls/ca.crt" tls-cert-file "$tls/ca.crt" tls-key-file "$tls/server.key"
        else
            echo "port $(port "$1")"
        fi
        [ "$APPENDONLY" = no ] || printf '%s\n' "appendonly yes" "appendfsync $APPENDONLY"
        if [ -n "$PASSWORD" ]; then
            echo "requirepass \"$(escaped '\x' "$PASSWORD")\""
        elif is_before_redis_7; then
            # Before Redis 7, any local user could make this server overwrite our files or load a module.
            echo "user default on nopass ~* +@all -acl +acl|whoami -config +config|get -module -debug -replicaof -slaveof"
        fi
        [ "$KIND" = plain ] || group_configuration "$1"
    } >"$home/redis.conf"
}

cli() {
    local options=(-p "$(port "$1")")
    shift
    [ "$TLS" = no ] || options+=(--tls --cacert "$DIR/tls/ca.crt")
    unset REDISCLI_AUTH VALKEYCLI_AUTH
    [ -z "$PASSWORD" ] || export REDISCLI_AUTH=$PASSWORD
    redis cli "${options[@]}" "$@" 2>&1
}

# Each start of a server adds one of these lines to its log. The log is used instead of a PING, because another program
# may own the port.
starts() { grep -E 'Ready to accept connections|Sentinel ID is|Address already in use' "$DIR/node-$1/log" 2>/dev/null || true; }
has_started() { [ "$(starts "$1")" != "$2" ]; }

# Starts a node as a daemon, which Ctrl-C does not reach. Redis 7.2 and later need a locale that exists.
launch() {
    local before port mode=()
    before=$(starts "$1") port=$(port "$1")
    ! is_sentinel "$1" || mode=(--sentinel)
    LC_ALL=C redis server "$DIR/node-$1/redis.conf" ${mode[@]+"${mode[@]}"} >/dev/null
    wait_until has_started "$1" "$before" ||
        fail "node $1 does not start; its log ends with: $(tail -n 20 "$DIR/node-$1/log")"
    # A Cluster node listens on a second port, for the Cluster bus.
    [[ $(starts "$1" | tail -n 1) != *":$((port + 10000)):"* ]] || port=$((port + 10000))
    [[ $(starts "$1" | tail -n 1) != *'in use'* ]] ||
        fail "port $port is taken (by whom: lsof -nP -iTCP:$port -sTCP:LISTEN); stop that program, or: $ME up --port PORT"
}

stop_all() {
    local i
    trap '' HUP INT TERM # A second Ctrl-C must not cut this short.
    for i in $(node_numbers); do
        send CONT "$i"
        send TERM "$i"
    done
    for i in $(node_numbers); do wait_until has_state "$i" dead || send KILL "$i"; done
    rm -rf "$DIR"/node-[0-9]* "$DIR/tls" "$DIR/password" "$DIR/settings"
    rmdir "$DIR" 2>/dev/null || true
}

# Writes the admission marker, as `redlock admit` does, so that the node's votes count at once. The marker names the
# server's run ID and replication ID, so a restart invalidates it. It expires after two days.
admit() {
    [ "$(cli "$1" EVAL "local info = redis.call('INFO')
        local mark = info:match('run_id:(%x+)') .. ' ' .. info:match('master_replid:(%x+)') .. ' 172800000'
        return redis.call('SET', KEYS[1], mark, 'EX', 172800)" 1 redlock.admitted)" = OK ] || fail "node $1 could not be admitted"
}

# --- Sentinel groups and Clusters ------------------------------------------------------------------------------------

# Prints the lines of redis.conf that make a node part of its group.
group_configuration() {
    local password
    password=$(escaped '\x' "$PASSWORD")
    [ "$TLS" = no ] || printf '%s\n' "tls-replication yes" "tls-cluster yes"
    if is_sentinel "$1"; then
        printf 'sentinel %s\n' "monitor redlock 127.0.0.1 $PORT 2" "down-after-milliseconds redlock 2000" "failover-timeout redlock 10000"
        [ -z "$PASSWORD" ] || echo "sentinel auth-pass redlock \"$password\""
        return
    fi
    echo "repl-diskless-sync-delay 0"
    [ -z "$PASSWORD" ] || echo "masterauth \"$password\""
    if [ "$KIND" = cluster ]; then
        printf '%s\n' "cluster-enabled yes" "cluster-node-timeout 2000" "cluster-config-file \"$DIR/node-$1/nodes.conf\""
        # The bus listens only on loopback. Valkey and most older versions reject this setting.
        ! protects_cluster_bus || echo "cluster-bus-port-protected-mode no"
    elif [ "$1" = 2 ]; then
        echo "replicaof 127.0.0.1 $PORT"
    fi
}

# answers NODE TEXT COMMAND...: whether the node's reply to the command contains TEXT, with spaces for line breaks.
answers() { [[ $(cli "$1" "${@:3}" | tr -s '\r\n' ' ') = *"$2"* ]]; }

# Whether a node is ready for a failover. A primary is ready once it has a replica.
is_ready() {
    if is_sentinel "$1"; then
        answers "$1" 'num-slaves 1 num-other-sentinels 2' SENTINEL MASTER redlock
    else
        { answers "$1" state=online INFO replication || answers "$1" master_link_status:up INFO replication; } &&
            { [ "$KIND" = sentinel ] || answers "$1" cluster_state:ok CLUSTER INFO; }
    fi
}

# admit_term NODE PREFIX EPOCH: writes the term marker for a key prefix, as `redlock admit` does, so that the first
# primary's votes count at once. Fails on a replica, and on a Cluster node that does not own the prefix's hash slot.
admit_term() {
    [ "$(cli "$1" EVAL "local info = redis.call('INFO')
        local term = info:match('run_id:(%x+)') .. ' ' .. info:match('master_replid:(%x+)') .. ' ' .. ARGV[1]
        return redis.call('SET', KEYS[1], term .. ' 0 0 first')" 1 "redlock.admitted:$2" "$3")" = OK ]
}

# The hash tags of a Cluster's three voters, as in ClusterVoter.swift.
VOTER_TAGS=('{voter1-720}' '{voter2-719}' '{voter3-089}')

# admit_slot TAG: admits the Cluster node that owns the slot of a hash tag, for that key prefix.
admit_slot() {
    local i
    for i in $(node_numbers); do
        ! admit_term "$i" "$1" "$(cli "$i" CLUSTER INFO | tr -d '\r' | sed -n 's/^cluster_my_epoch://p')" || return 0
    done
    return 1
}

# Joins the running nodes to a group, and admits its primaries for the default key prefix. That comes last, because a
# primary's replication ID changes when its first replica attaches.
form_group() {
    local i tag output addresses=()
    if [ "$KIND" = cluster ]; then
        for i in $(node_numbers); do addresses+=("127.0.0.1:$(port "$i")"); done
        output=$(cli 1 --cluster create "${addresses[@]}" --cluster-replicas 1 --cluster-yes) || fail "the Cluster cannot be formed: $output"
    fi
    for i in $(node_numbers); do
        wait_until is_ready "$i" || fail "node $i does not join the group; its log ends with: $(tail -n 20 "$DIR/node-$i/log")"
    done
    if [ "$KIND" = sentinel ]; then
        admit_term 1 '' 0 || fail "the primary could not be admitted"
    else
        # The last one is for clients that leave voters out of the URL.
        for tag in "${VOTER_TAGS[@]}" '{redlock}'; do admit_slot "$tag" || fail "the primary of $tag could not be admitted"; done
    fi
}

# group_url PASSWORD: prints the URL for clients, with this escaped password. It lists the Sentinels, or three Cluster nodes.
group_url() {
    local i hosts='' scheme=redis path='' query='' listed=(1 2 3)
    if [ "$KIND" = sentinel ]; then
        listed=(3 4 5) path=/redlock query=${1:+&sentinel_password=$1}
    else
        query='&voters=3'
    fi
    for i in "${listed[@]}"; do hosts+=",127.0.0.1:$(port "$i")"; done
    [ "$TLS" = no ] || scheme=rediss query+="&ca=$(escaped % "$DIR/tls/ca.crt")"
    echo "$scheme+$KIND://${1:+:$1@}${hosts#,}$path${query:+?${query#&}}"
}

# Prints what a node is in its group. In a Cluster, it also names a primary's voters.
role() {
    local i voters=''
    if ! has_state "$1" up; then
        echo -
    elif is_sentinel "$1"; then
        echo sentinel
    elif ! answers "$1" role:master INFO replication; then
        echo replica
    else
        for i in 1 2 3; do
            [ "$KIND" != cluster ] || [ "$(cli "$1" EXISTS "${VOTER_TAGS[i - 1]}")" != 0 ] || voters+=", voter $i"
        done
        echo "primary$voters"
    fi
}

# --- verbs -----------------------------------------------------------------------------------------------------------

cmd_up() {
    local i wanted has_count=no
    while [ $# -gt 0 ]; do
        case $1 in
            --tls) TLS=yes ;;
            --sentinel | --cluster)
                [ "$KIND" = plain ] || usage_error "up: write only one of --sentinel and --cluster"
                KIND=${1#--}
                ;;
            *)
                [ $# -ge 2 ] || usage_error "up: there is no option $1, or it needs a value"
                case $1 in
                    --nodes) NODES=$2 has_count=yes ;;
                    --port) PORT=$2 ;;
                    --appendonly) APPENDONLY=$2 ;;
                    --password) PASSWORD=$2 ;;
                    *) usage_error "up: unknown option '$1'" ;;
                esac
                shift
                ;;
        esac
        shift
    done
    [ "$KIND" = plain ] || [ "$has_count" = no ] || usage_error "up: --$KIND has a fixed number of nodes; leave out --nodes"
    [ "$KIND" != cluster ] || NODES=6
    [ "$PASSWORD" != - ] || IFS= read -r PASSWORD || true
    [ -z "$(settings_error)" ] || usage_error "up: $(settings_error)"
    if [ "$TLS" = yes ]; then need redis-server redis-cli ps openssl; else need redis-server redis-cli ps; fi
    # Older servers cannot allow replication and also keep other local users from overwriting our files.
    [ "$KIND" = plain ] || ! is_before_redis_7 || fail "--$KIND needs Redis 7 or Valkey"

    umask 077
    mkdir -p "$DIR"
    check_directory
    if [ -f "$DIR/settings" ]; then
        wanted="$KIND $NODES $PORT $APPENDONLY $TLS $PASSWORD"
        load
        [ "$wanted" = "$KIND $NODES $PORT $APPENDONLY $TLS $PASSWORD" ] ||
            fail "there is a cluster with other options in $DIR; first run: $ME down"
        for i in $(node_numbers); do
            wait_until has_state "$i" up || fail "the cluster is up, but node $i is $(state "$i"); see: $ME help"
        done
        echo "already up: $(described)"
        return
    fi
    [ -z "$(ls -d "$DIR"/{node-*,tls,password} 2>/dev/null)" ] || fail "$DIR has files of another program; choose another --dir"

    printf 'kind=%s\nnodes=%s\nport=%s\nappendonly=%s\ntls=%s\n' "$KIND" "$NODES" "$PORT" "$APPENDONLY" "$TLS" >"$DIR/settings"
    # Removes a half-started cluster after an error or Ctrl-C. A server needs a moment to write its pid file.
    trap 'sleep 0.3; stop_all' EXIT
    [ -z "$PASSWORD" ] || printf %s "$PASSWORD" >"$DIR/password"
    if [ "$TLS" = yes ]; then
        mkdir "$DIR/tls"
        # Without ec_param_enc, the LibreSSL of macOS spells out the curve's parameters, and the client rejects the certificate.
        openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:prime256v1 -pkeyopt ec_param_enc:named_curve \
            -nodes -days 365 -subj /CN=localhost -addext 'subjectAltName=IP:127.0.0.1,DNS:localhost' \
            -keyout "$DIR/tls/server.key" -out "$DIR/tls/ca.crt" \
            2>"$DIR/tls/log" || fail "openssl cannot make a certificate: $(cat "$DIR/tls/log")"
    fi
    for i in $(node_numbers); do
        configure "$i"
        launch "$i"
        [ "$KIND" != plain ] || admit "$i"
    done
    [ "$KIND" = plain ] || form_group
    trap - EXIT
    echo "up: $(described), state in $DIR"
    [ "$KIND" = plain ] || echo "URL: $(group_url "${PASSWORD:+PASSWORD}")"
}

cmd_down() {
    load
    stop_all
    echo "down: $(described)"
}

# Prints a row of `status`. Its last column, the role, is left out for independent nodes.
row() {
    if [ "$KIND" = plain ]; then
        printf '%4s  %5s  %7s  %-6s  %s\n' "${@:1:5}"
    else
        printf '%4s  %5s  %7s  %-6s  %11s  %s\n' "$@"
    fi
}

cmd_status() {
    local i pid
    load
    row node port pid state uptime role
    for i in $(node_numbers); do
        pid=-
        has_state "$i" dead || pid=$(cat "$DIR/node-$i/pid")
        row "$i" "$(port "$i")" "$pid" "$(state "$i")" "$(ps -o etime= -p "$pid" 2>/dev/null || echo -)" \
            "$([ "$KIND" = plain ] || role "$i")"
    done
}

cmd_env() {
    local i urls='' user=''
    load
    if [ "$KIND" != plain ]; then
        echo "export REDLOCK_NODES='$(group_url "$(escaped % "$PASSWORD")")'"
        return
    fi
    [ -z "$PASSWORD" ] || user=":$(escaped % "$PASSWORD")@"
    for i in $(node_numbers); do
        if [ "$TLS" = yes ]; then
            urls+=",rediss://${user}localhost:$(port "$i")?ca=$(escaped % "$DIR/tls/ca.crt")"
        else
            urls+=",redis://${user}127.0.0.1:$(port "$i")"
        fi
    done
    echo "export REDLOCK_NODES='${urls#,}'"
}

# Implements the verbs kill, start, wipe, pause and resume.
change_node() {
    local verb=$1 node=${2:-} now
    { [ $# -eq 2 ] && is_number "$node"; } || usage_error "$verb takes the number of one node, as in: $verb 2"
    load
    [ "$node" -le "$NODES" ] || fail "no such node: $node (there are 1..$NODES)"
    now=$(state "$node")
    case $verb:$now in
        kill:up | kill:paused | wipe:up | wipe:paused)
            send KILL "$node"
            wait_until has_state "$node" dead
            ;;
        pause:up)
            send STOP "$node"
            wait_until has_state "$node" paused
            ;;
        resume:paused) send CONT "$node" ;;
        start:dead | wipe:dead) ;;
        *:dead) fail "node $node is dead; try: $ME start $node" ;;
        *:paused) fail "node $node is paused; try: $ME resume $node" ;;
        *) fail "node $node is up already" ;;
    esac
    [ "$verb" != wipe ] || rm -rf "$DIR/node-$node/data"
    case $verb in
        start | wipe)
            mkdir -p "$DIR/node-$node/data"
            launch "$node"
            ;;
    esac
    echo "node $node (port $(port "$node")): $now -> $(state "$node")"
}

cmd_logs() {
    { is_number "${1:-}" && [ "${2:--f}" = -f ]; } || usage_error "logs takes the number of one node, and perhaps -f"
    load
    exec tail -n 50 ${2:+-f} "$DIR/node-$1/log"
}

cmd_setup() {
    [ "${*:---long}" = --long ] || usage_error "setup has one option, --long"
    provide "${TEST_TOOLS[@]}" "${LINTERS[@]}" z3 ${1:+"${LONG_TOOLS[@]}"}
}

# --- checks ----------------------------------------------------------------------------------------------------------

cmd_package() {
    need_swift
    provide hiredis
    "$ROOT/.ci/package" "${1:-$ROOT/.build/package}"
}

cmd_docs() {
    need_swift
    provide hiredis
    swift build --package-path "$ROOT" --target RedlockTesting
    swift build --package-path "$ROOT" --target RedlockCalendar
    "$ROOT/.ci/docs" "${1:-$ROOT/.build/docs}"
}

cmd_test() {
    local word selection=() tools=("${TEST_TOOLS[@]}")
    for word; do
        if [ "$word" = --long ]; then export REDLOCK_LONG_CHECKS=1; else selection+=("$word"); fi
    done
    if [ "${REDLOCK_LONG_CHECKS:-}" = 1 ]; then
        tools+=(z3 "${LONG_TOOLS[@]}")
        [ ${#selection[@]} -gt 0 ] || tools+=("${LINTERS[@]}")
    fi
    need_swift
    provide "${tools[@]}"
    "$ROOT/.ci/test" ${selection[@]+"${selection[@]}"}
}

# The demo starts servers of its own, which end with it. It is an ordinary debug build, so `test` reuses its objects.
cmd_demo() {
    need_swift
    provide hiredis redis-server
    [ -d "$ROOT/.build" ] || echo "building the demo, which takes several minutes the first time"
    swift build --package-path "$ROOT" --product FlashSale
    exec "$(swift build --package-path "$ROOT" --show-bin-path)/FlashSale" demo "$@"
}

# --- the command line ------------------------------------------------------------------------------------------------

DIR=$ROOT/.cluster ME=$0 words=()
while [ $# -gt 0 ]; do
    case $1 in
        --dir)
            [ -n "${2:-}" ] || usage_error "--dir needs a directory"
            DIR=$2 ME="$0 --dir $(printf %q "$2")"
            shift
            ;;
        --dir=*)
            [ -n "${1#*=}" ] || usage_error "--dir needs a directory"
            DIR=${1#*=} ME="$0 --dir $(printf %q "$DIR")"
            ;;
        -h | --help)
            usage
            exit
            ;;
        --)
            shift
            words+=("$@")
            break
            ;;
        *) words+=("$1") ;;
    esac
    shift
done
case $DIR in
    *[\"\\]*) usage_error "--dir cannot have quotes or backslashes in it" ;;
    /*) ;;
    *) DIR=$PWD/$DIR ;;
esac
set -- ${words[@]+"${words[@]}"}
case ${1:-help} in
    help) usage ;;
    kill | start | wipe | pause | resume) change_node "$@" ;;
    setup | up | down | status | env | logs | demo | docs | package | test) "cmd_$1" "${@:2}" ;;
    *) usage_error "unknown verb '$1'" ;;
esac
