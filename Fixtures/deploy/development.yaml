# A lock service for development, on one machine: docker compose -f development.yaml up
#
# The service `admit` lets the new nodes vote at once. The volume remembers that this was done, so the votes of restarted nodes are ignored
# as usual. `docker compose down -v` deletes everything, and the next `up` is a new deployment.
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
