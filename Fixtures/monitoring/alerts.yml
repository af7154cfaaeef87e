# Alerts for Prometheus, about the metrics of clients. Sources/Redlock/Redlock.docc/Runbook.md explains them.
groups:
  - name: redlock
    rules:
      - alert: RedlockCannotLock
        expr: >-
          sum by (job) (increase(redlock_acquire_duration_seconds_count{outcome="unreachable"}[2m])) > 0
          unless sum by (job) (increase(redlock_acquire_duration_seconds_count{outcome="granted"}[2m])) > 0
        for: 1m
        labels:
          severity: page
        annotations:
          summary: "{{ $labels.job }} cannot take locks, because too few nodes can vote"
          description: Run `redlock status`. The runbook has the steps under "Nobody can lock".

      - alert: RedlockNoQuorum
        # Also while nobody asks for a lock. Each process of the job sees too few nodes that can vote: half of them, or fewer.
        expr: >-
          max by (job) (
            2 * sum by (job, instance) ((redlock_node_connections > bool 0) * (redlock_node_quarantine_seconds == bool 0))
            - count by (job, instance) (redlock_node_connections)
          ) <= 0
        for: 3m
        labels:
          severity: page
        annotations:
          summary: "{{ $labels.job }} could take no locks, because too few nodes can vote"
          description: Run `redlock status`. The runbook has the steps under "Nobody can lock".

      - alert: RedlockNoSpareNode
        # As many nodes can vote as a lock needs: the majority of three or more.
        expr: >-
          count by (job) (
            2 * sum by (job, instance) ((redlock_node_connections > bool 0) * (redlock_node_quarantine_seconds == bool 0))
            - count by (job, instance) (redlock_node_connections) > 0 < 3
            and count by (job, instance) (redlock_node_connections) > 2
          ) > 0
        for: 3m
        labels:
          severity: ticket
        annotations:
          summary: "if one more node fails, {{ $labels.job }} can take no locks"
          description: Run `redlock doctor`, and repair the missing nodes today.

      - alert: RedlockNodeDown
        # A process that has shut its client down is connected to no node at all.
        expr: >-
          min by (node) (
            redlock_node_connections and on (job, instance) sum by (job, instance) (redlock_node_connections) > 0
          ) == 0
        for: 2m
        labels:
          severity: ticket
        annotations:
          summary: "a client cannot use the node {{ $labels.node }}"
          description: Run `redlock doctor`. Locking works as long as more than half of the nodes can vote.

      - alert: RedlockLeasesLost
        expr: sum by (job, reason) (increase(redlock_losses_total{reason=~"refused|unreachable|paused|notExtended"}[10m])) > 0
        labels:
          severity: ticket
        annotations:
          summary: "{{ $labels.job }} lost locks while it worked ({{ $labels.reason }})"
          description: The runbook has the steps under "A lock was lost in the middle of a job".

      - alert: RedlockExtensionsFail
        expr: >-
          sum by (job) (rate(redlock_extensions_total{outcome!="extended"}[10m]))
          > 0.1 * sum by (job) (rate(redlock_extensions_total[10m]))
        for: 10m
        labels:
          severity: ticket
        annotations:
          summary: "more than a tenth of the extensions of {{ $labels.job }} fail"
          description: The leases are still valid. Look for slow or missing nodes before some are lost.

      - alert: RedlockFencingClockWrong
        expr: >-
          sum by (job) (rate(redlock_fencing_raises_total[10m]))
          > 0.1 * sum by (job) (rate(redlock_acquire_duration_seconds_count{outcome="granted"}[10m]))
        for: 10m
        labels:
          severity: ticket
        annotations:
          summary: "many locks of {{ $labels.job }} need a second round for their fencing token"
          description: The clock of a client is probably wrong. Locks stay safe, but take longer.

      - alert: RedlockJobMissed
        expr: sum by (job) (increase(redlock_job_missed_periods_total[1h])) > 0
        labels:
          severity: ticket
        annotations:
          summary: "a periodic job of {{ $labels.job }} had a period without a completed run"
          description: The log names the job, and has the errors of its failed runs.

      - alert: RedlockJobOverdue
        expr: max by (job, name, cause) (redlock_job_overdue) > 0
        for: 2m
        labels:
          severity: ticket
        annotations:
          summary: "the periodic job {{ $labels.name }} of {{ $labels.job }} is overdue ({{ $labels.cause }})"
          description: Run `redlock jobs`. The log says what is in the way.

      - alert: RedlockJobStale
        # Whatever the cause. The period is 0 for a retired job, and in a process whose call of `every` has ended.
        expr: >-
          time() - max by (job, name) (redlock_job_last_success_timestamp_seconds)
          > 1.25 * (max by (job, name) (redlock_job_period_seconds) > 0) + 300
        labels:
          severity: ticket
        annotations:
          summary: "the periodic job {{ $labels.name }} of {{ $labels.job }} has not succeeded for more than a period"
          description: Run `redlock jobs`. The log has the errors of its failed runs.
