# Three lock servers on one machine, for development. Start them with: docker compose -f development.yaml up
#
# The `admit` service ends the quarantine of the new nodes, so that they grant locks immediately. It does this only once,
# and records that in a volume, so nodes that restart later are quarantined as usual.
# To start over with a new deployment, run `docker compose down -v`, which deletes all data.
services:
  lock1: {image: "redis:8.2", command: redis-server --save "" --appendonly yes, ports: ["127.0.0.1:7001:6379"]}
  lock2: {image: "redis:8.2", command: redis-server --save "" --appendonly yes, ports: ["127.0.0.1:7002:6379"]}
  lock3: {image: "redis:8.2", command: redis-server --save "" --appendonly yes, ports: ["127.0.0.1:7003:6379"]}
  admit:
    image: redis:8.2
    depends_on: [lock1, lock2, lock3]
    volumes: ["admitted:/admitted"]
    command:
      - sh
      - -ec
      - |
        [ ! -d /admitted/once ] || exit 0
        for node in lock1 lock2 lock3; do
          until redis-cli -h $$node PING; do sleep 0.2; done
        done
        for node in lock1 lock2 lock3; do
          redis-cli -h $$node -e EVAL "local info = redis.call('INFO')
            local mark = info:match('run_id:(%x+)') .. ' ' .. info:match('master_replid:(%x+)') .. ' 172800000'
            return redis.call('SET', KEYS[1], mark, 'EX', 172800)" 1 redlock.admitted
        done
        mkdir /admitted/once
volumes: {admitted: {}}
