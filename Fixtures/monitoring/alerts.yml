# Prometheus alert rules for the metrics that clients report. For setup, see Sources/Redlock/Redlock.docc/Monitoring.md.
# The rules group by `namespace`, `job` and `client`, so that a healthy deployment can't hide another one's outage.
# Prometheus's Helm chart gives all pods the same `job`, so give each service its own `clientName`.
# Series without a `namespace` form one group. If you add an alert, add an incident for it to AlertRulesTests.
groups:
  - name: redlock
    rules:
      - alert: RedlockCannotLock
        expr: >-
          sum by (namespace, job, client) (increase(redlock_acquire_duration_seconds_count{outcome="unreachable"}[2m])) > 0
          unless sum by (namespace, job, client) (increase(redlock_acquire_duration_seconds_count{outcome="granted"}[2m])) > 0
        for: 1m
        labels:
          severity: page
        annotations:
          summary: "{{ $labels.job }}/{{ $labels.client }}{{ with $labels.namespace }} in {{ . }}{{ end }} cannot acquire locks, because too few nodes can vote"
          description: Run `redlock status`. See "Nobody can lock" in the runbook.

      - alert: RedlockNoQuorum
        # Fires when no process of the service sees a majority of voting nodes, even if nobody is acquiring locks.
        expr: >-
          max by (namespace, job, client) (
            2 * sum by (namespace, job, client, instance) (
              (redlock_client_node_connections > bool 0) * (redlock_client_node_quarantine_seconds == bool 0)
            )
            - count by (namespace, job, client, instance) (redlock_client_node_connections)
          ) <= 0
          unless max by (namespace, job, client) (redlock_clients) == 0
        for: 3m
        labels:
          severity: page
        annotations:
          summary: "{{ $labels.job }}/{{ $labels.client }}{{ with $labels.namespace }} in {{ . }}{{ end }} could not acquire locks, because too few nodes can vote"
          description: Run `redlock status`. See "Nobody can lock" in the runbook.

      - alert: RedlockNoSpareNode
        # Fires when there are at least three nodes, and only a bare majority of them can vote.
        expr: >-
          count by (namespace, job, client) (
            2 * sum by (namespace, job, client, instance) (
              (redlock_client_node_connections > bool 0) * (redlock_client_node_quarantine_seconds == bool 0)
            )
            - count by (namespace, job, client, instance) (redlock_client_node_connections) > 0 < 3
            and count by (namespace, job, client, instance) (redlock_client_node_connections) > 2
          ) > 0
        for: 3m
        labels:
          severity: ticket
        annotations:
          summary: "if one more node fails, {{ $labels.job }}/{{ $labels.client }}{{ with $labels.namespace }} in {{ . }}{{ end }} cannot acquire locks"
          description: Run `redlock doctor`, and repair the missing nodes today.

      - alert: RedlockNodeDown
        # To open one ticket per node, this rule doesn't group by `job`. Because of `min`, one affected process is enough to fire it.
        # A client that was shut down also has no connections, so the rule checks `redlock_clients`.
        expr: >-
          min by (namespace, client, node) (
            redlock_client_node_connections and on (namespace, job, client, instance) redlock_clients > 0
          ) == 0
        for: 2m
        labels:
          severity: ticket
        annotations:
          summary: "a client named {{ $labels.client }}{{ with $labels.namespace }} in {{ . }}{{ end }} cannot use the node {{ $labels.node }}"
          description: Run `redlock doctor`. Locking works as long as more than half of the nodes can vote.

      - alert: RedlockNodeKeepsPausing
        # A single pause counts down, however long it is. This fires if a pause has lasted 10 minutes and was started again meanwhile,
        # or if a node keeps losing keys between its pauses. Like RedlockNodeDown, it opens one ticket per node.
        expr: >-
          group by (namespace, client, node) (
            min_over_time(redlock_client_node_quarantine_seconds[10m]) > 0
            and redlock_client_node_quarantine_seconds > (redlock_client_node_quarantine_seconds offset 10m > 0) - 480
            or increase(redlock_node_pauses_total{cause=~"eviction|flush|statistics_reset"}[30m]) > 3.5
          )
        labels:
          severity: ticket
        annotations:
          summary: "the node {{ $labels.node }} keeps pausing for a client named {{ $labels.client }}{{ with $labels.namespace }} in {{ . }}{{ end }}"
          description: Run `redlock status`. See "A node has evicted keys or was flushed" in the runbook.

      - alert: RedlockLeasesLost
        expr: >-
          sum by (namespace, job, client, reason) (
            increase(redlock_losses_total{reason=~"refused|unreachable|paused|notExtended"}[10m])
          ) > 0
        labels:
          severity: ticket
        annotations:
          summary: "{{ $labels.job }}/{{ $labels.client }}{{ with $labels.namespace }} in {{ . }}{{ end }} lost locks while it worked ({{ $labels.reason }})"
          description: See "A lock was lost in the middle of a job" in the runbook.

      - alert: RedlockExtensionsFail
        expr: >-
          sum by (namespace, job, client) (rate(redlock_extensions_total{outcome!="extended"}[10m]))
          > 0.1 * sum by (namespace, job, client) (rate(redlock_extensions_total[10m]))
        for: 10m
        labels:
          severity: ticket
        annotations:
          summary: "more than 10% of the renewals of {{ $labels.job }}/{{ $labels.client }}{{ with $labels.namespace }} in {{ . }}{{ end }} fail"
          description: The leases are still valid. Look for slow or unavailable nodes before any lease is lost.

      - alert: RedlockFencingClockWrong
        expr: >-
          sum by (namespace, job, client) (rate(redlock_fencing_raises_total[10m]))
          > 0.1 * sum by (namespace, job, client) (rate(redlock_acquire_duration_seconds_count{outcome="granted"}[10m]))
        for: 10m
        labels:
          severity: ticket
        annotations:
          summary: "many locks of {{ $labels.job }}/{{ $labels.client }}{{ with $labels.namespace }} in {{ . }}{{ end }} need a second round for their fencing token"
          description: A client's clock is probably wrong. Locks remain safe, but take longer to acquire.

      - alert: RedlockJobMissed
        # A new process counts missed periods before its first scrape, which `increase` can't see. The `or` covers that case.
        expr: >-
          sum by (namespace, job, client) (
            increase(redlock_job_missed_periods_total[1h]) > 0
            or (redlock_job_missed_periods_total unless count_over_time(redlock_job_missed_periods_total[1d] offset 1h))
          ) > 0
        labels:
          severity: ticket
        annotations:
          summary: "a scheduled job of {{ $labels.job }}/{{ $labels.client }}{{ with $labels.namespace }} in {{ . }}{{ end }} had a period without a completed run"
          description: Check the service's log for the job's name and the errors from its failed runs.

      - alert: RedlockJobOverdue
        expr: max by (namespace, job, client, name, cause) (redlock_job_overdue) > 0
        for: 2m
        labels:
          severity: ticket
        annotations:
          summary: "the scheduled job {{ $labels.name }} of {{ $labels.job }}/{{ $labels.client }}{{ with $labels.namespace }} in {{ . }}{{ end }} is overdue ({{ $labels.cause }})"
          description: Run `redlock jobs`. The service's log explains what is blocking the job.

      - alert: RedlockJobStale
        # Doesn't fire for a job that is retired, has never succeeded, or that no process schedules. Use `redlock jobs` for those.
        expr: >-
          time() - max by (namespace, job, client, name) (redlock_job_last_success_timestamp_seconds)
          > 1.25 * (max by (namespace, job, client, name) (redlock_job_period_seconds) > 0) + 300
        labels:
          severity: ticket
        annotations:
          summary: "the scheduled job {{ $labels.name }} of {{ $labels.job }}/{{ $labels.client }}{{ with $labels.namespace }} in {{ . }}{{ end }} has not succeeded for more than a period"
          description: Run `redlock jobs`. Check the service's log for the errors from the job's failed runs.
