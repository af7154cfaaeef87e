# Tests the alerts and their annotations for series without a `namespace`,
# and for deployments that differ only in their `namespace`. AlertRulesTests runs this file with `promtool test rules`.
# The incidents for a single deployment with multiple clients are in AlertRulesTests itself.
rule_files: [alerts.yml]
evaluation_interval: 1m
tests:
  - name: every node is down, and nobody asks for a lock
    interval: 1m
    input_series:
      - {series: 'redlock_client_node_connections{job="shop", instance="a", client="api", node="1"}', values: '1 0+0x10'}
      - {series: 'redlock_client_node_connections{job="shop", instance="a", client="api", node="2"}', values: '1 0+0x10'}
      - {series: 'redlock_client_node_connections{job="shop", instance="a", client="api", node="3"}', values: '1 0+0x10'}
      - {series: 'redlock_client_node_quarantine_seconds{job="shop", instance="a", client="api", node="1"}', values: '0+0x11'}
      - {series: 'redlock_client_node_quarantine_seconds{job="shop", instance="a", client="api", node="2"}', values: '0+0x11'}
      - {series: 'redlock_client_node_quarantine_seconds{job="shop", instance="a", client="api", node="3"}', values: '0+0x11'}
    alert_rule_test:
      - {eval_time: 0m, alertname: RedlockNoQuorum}
      - eval_time: 8m
        alertname: RedlockNoQuorum
        exp_alerts:
          - exp_labels: {job: shop, client: api, severity: page}
            exp_annotations:
              summary: shop/api could not acquire locks, because too few nodes can vote
              description: Run `redlock status`. See "Nobody can lock" in the runbook.
      - {eval_time: 8m, alertname: RedlockNoSpareNode}

  - name: one of three nodes is quarantined for long, and another process has shut its client down
    interval: 1m
    input_series:
      - {series: 'redlock_client_node_connections{job="shop", instance="a", client="api", node="1"}', values: '1+0x10'}
      - {series: 'redlock_client_node_connections{job="shop", instance="a", client="api", node="2"}', values: '2+0x10'}
      - {series: 'redlock_client_node_connections{job="shop", instance="a", client="api", node="3"}', values: '1+0x10'}
      - {series: 'redlock_client_node_quarantine_seconds{job="shop", instance="a", client="api", node="1"}', values: '0+0x10'}
      - {series: 'redlock_client_node_quarantine_seconds{job="shop", instance="a", client="api", node="2"}', values: '0+0x10'}
      - {series: 'redlock_client_node_quarantine_seconds{job="shop", instance="a", client="api", node="3"}', values: '60+0x10'}
      - {series: 'redlock_client_node_connections{job="shop", instance="b", client="api", node="1"}', values: '0+0x10'}
      - {series: 'redlock_client_node_connections{job="shop", instance="b", client="api", node="2"}', values: '0+0x10'}
      - {series: 'redlock_client_node_connections{job="shop", instance="b", client="api", node="3"}', values: '0+0x10'}
      - {series: 'redlock_client_node_quarantine_seconds{job="shop", instance="b", client="api", node="1"}', values: '0+0x10'}
      - {series: 'redlock_client_node_quarantine_seconds{job="shop", instance="b", client="api", node="2"}', values: '0+0x10'}
      - {series: 'redlock_client_node_quarantine_seconds{job="shop", instance="b", client="api", node="3"}', values: '0+0x10'}
    alert_rule_test:
      - {eval_time: 8m, alertname: RedlockNoQuorum}
      - eval_time: 8m
        alertname: RedlockNoSpareNode
        exp_alerts:
          - exp_labels: {job: shop, client: api, severity: ticket}
            exp_annotations:
              summary: if one more node fails, shop/api cannot acquire locks
              description: Run `redlock doctor`, and repair the missing nodes today.

  - name: all three nodes vote, and another service has only one node
    interval: 1m
    input_series:
      - {series: 'redlock_client_node_connections{job="shop", instance="a", client="api", node="1"}', values: '1+0x10'}
      - {series: 'redlock_client_node_connections{job="shop", instance="a", client="api", node="2"}', values: '1+0x10'}
      - {series: 'redlock_client_node_connections{job="shop", instance="a", client="api", node="3"}', values: '1+0x10'}
      - {series: 'redlock_client_node_quarantine_seconds{job="shop", instance="a", client="api", node="1"}', values: '0+0x10'}
      - {series: 'redlock_client_node_quarantine_seconds{job="shop", instance="a", client="api", node="2"}', values: '0+0x10'}
      - {series: 'redlock_client_node_quarantine_seconds{job="shop", instance="a", client="api", node="3"}', values: '0+0x10'}
      - {series: 'redlock_client_node_connections{job="toy", instance="a", client="api", node="1"}', values: '1+0x10'}
      - {series: 'redlock_client_node_quarantine_seconds{job="toy", instance="a", client="api", node="1"}', values: '0+0x10'}
    alert_rule_test:
      - {eval_time: 8m, alertname: RedlockNoQuorum}
      - {eval_time: 8m, alertname: RedlockNoSpareNode}

  - name: a nightly job is dead beside a living five-minute job and a retired one
    interval: 1m
    input_series:
      - {series: 'redlock_job_last_success_timestamp_seconds{job="shop", instance="a", client="api", name="nightly"}', values: '0+0x1900'}
      - {series: 'redlock_job_period_seconds{job="shop", instance="a", client="api", name="nightly"}', values: '86400+0x1900'}
      - {series: 'redlock_job_overdue{job="shop", instance="a", client="api", name="nightly", cause="cooldown"}', values: '0+0x1445 1+0x454'}
      - {series: 'redlock_job_last_success_timestamp_seconds{job="shop", instance="a", client="api", name="sweep"}', values: '0+60x1900'}
      - {series: 'redlock_job_period_seconds{job="shop", instance="a", client="api", name="sweep"}', values: '300+0x1900'}
      - {series: 'redlock_job_overdue{job="shop", instance="a", client="api", name="sweep", cause="cooldown"}', values: '0+0x1900'}
      - {series: 'redlock_job_last_success_timestamp_seconds{job="shop", instance="a", client="api", name="retired"}', values: '0+0x1900'}
      - {series: 'redlock_job_period_seconds{job="shop", instance="a", client="api", name="retired"}', values: '0+0x1900'}
    alert_rule_test:
      - {eval_time: 24h, alertname: RedlockJobOverdue}
      - {eval_time: 29h, alertname: RedlockJobStale}
      - eval_time: 25h
        alertname: RedlockJobOverdue
        exp_alerts:
          - exp_labels: {job: shop, client: api, name: nightly, cause: cooldown, severity: ticket}
            exp_annotations:
              summary: the scheduled job nightly of shop/api is overdue (cooldown)
              description: Run `redlock jobs`. The service's log explains what is blocking the job.
      - eval_time: 31h
        alertname: RedlockJobStale
        exp_alerts:
          - exp_labels: {job: shop, client: api, name: nightly, severity: ticket}
            exp_annotations:
              summary: the scheduled job nightly of shop/api has not succeeded for more than a period
              description: Run `redlock jobs`. Check the service's log for the errors from the job's failed runs.

  - name: the periods that a new process has found missed are reported for an hour
    interval: 1m
    input_series:
      - {series: 'redlock_job_missed_periods_total{job="shop", instance="a", client="api"}', values: '3+0x70'}
    alert_rule_test:
      - eval_time: 55m
        alertname: RedlockJobMissed
        exp_alerts:
          - exp_labels: {job: shop, client: api, severity: ticket}
            exp_annotations:
              summary: a scheduled job of shop/api had a period without a completed run
              description: Check the service's log for the job's name and the errors from its failed runs.
      - {eval_time: 65m, alertname: RedlockJobMissed}

  - name: production can take no lock, staging has no spare node, and the client of a third deployment was shut down
    interval: 1m
    input_series:
      - {series: 'redlock_clients{namespace="prod", job="pods", instance="a", client="shop"}', values: '1x15'}
      - {series: 'redlock_acquire_duration_seconds_count{namespace="prod", job="pods", instance="a", client="shop", outcome="unreachable"}', values: '0+100x15'}
      - {series: 'redlock_client_node_connections{namespace="prod", job="pods", instance="a", client="shop", node="1"}', values: '0x15'}
      - {series: 'redlock_client_node_quarantine_seconds{namespace="prod", job="pods", instance="a", client="shop", node="1"}', values: '0x15'}
      - {series: 'redlock_clients{namespace="staging", job="pods", instance="a", client="shop"}', values: '1x15'}
      - {series: 'redlock_acquire_duration_seconds_count{namespace="staging", job="pods", instance="a", client="shop", outcome="granted"}', values: '0+1x15'}
      - {series: 'redlock_acquire_duration_seconds_count{namespace="staging", job="pods", instance="a", client="shop", outcome="unreachable"}', values: '0+1x15'}
      - {series: 'redlock_client_node_connections{namespace="staging", job="pods", instance="a", client="shop", node="1"}', values: '0x15'}
      - {series: 'redlock_client_node_connections{namespace="staging", job="pods", instance="a", client="shop", node="2"}', values: '1x15'}
      - {series: 'redlock_client_node_connections{namespace="staging", job="pods", instance="a", client="shop", node="3"}', values: '1x15'}
      - {series: 'redlock_client_node_quarantine_seconds{namespace="staging", job="pods", instance="a", client="shop", node="1"}', values: '0x15'}
      - {series: 'redlock_client_node_quarantine_seconds{namespace="staging", job="pods", instance="a", client="shop", node="2"}', values: '0x15'}
      - {series: 'redlock_client_node_quarantine_seconds{namespace="staging", job="pods", instance="a", client="shop", node="3"}', values: '0x15'}
      - {series: 'redlock_clients{namespace="closed", job="pods", instance="a", client="shop"}', values: '0x15'}
      - {series: 'redlock_client_node_connections{namespace="closed", job="pods", instance="a", client="shop", node="1"}', values: '0x15'}
      - {series: 'redlock_client_node_quarantine_seconds{namespace="closed", job="pods", instance="a", client="shop", node="1"}', values: '0x15'}
    promql_expr_test:
      - expr: count by (alertname, namespace) (ALERTS{alertstate="firing"})
        eval_time: 15m
        exp_samples:
          - {labels: '{alertname="RedlockCannotLock", namespace="prod"}', value: 1}
          - {labels: '{alertname="RedlockNoQuorum", namespace="prod"}', value: 1}
          - {labels: '{alertname="RedlockNodeDown", namespace="prod"}', value: 1}
          - {labels: '{alertname="RedlockNodeDown", namespace="staging"}', value: 1}
          - {labels: '{alertname="RedlockNoSpareNode", namespace="staging"}', value: 1}
    alert_rule_test:
      - eval_time: 15m
        alertname: RedlockCannotLock
        exp_alerts:
          - exp_labels: {namespace: prod, job: pods, client: shop, severity: page}
            exp_annotations:
              summary: pods/shop in prod cannot acquire locks, because too few nodes can vote
              description: Run `redlock status`. See "Nobody can lock" in the runbook.

  - name: production reaches no node, and staging is healthy
    interval: 1m
    input_series:
      - {series: 'redlock_clients{namespace="prod", job="pods", instance="a", client="shop"}', values: '1x15'}
      - {series: 'redlock_client_node_connections{namespace="prod", job="pods", instance="a", client="shop", node="1"}', values: '0x15'}
      - {series: 'redlock_client_node_quarantine_seconds{namespace="prod", job="pods", instance="a", client="shop", node="1"}', values: '0x15'}
      - {series: 'redlock_client_node_connections{namespace="staging", job="pods", instance="a", client="shop", node="1"}', values: '1x15'}
      - {series: 'redlock_client_node_quarantine_seconds{namespace="staging", job="pods", instance="a", client="shop", node="1"}', values: '0x15'}
    promql_expr_test:
      - expr: count by (alertname, namespace) (ALERTS{alertstate="firing"})
        eval_time: 15m
        exp_samples:
          - {labels: '{alertname="RedlockNoQuorum", namespace="prod"}', value: 1}
          - {labels: '{alertname="RedlockNodeDown", namespace="prod"}', value: 1}

  - name: production loses leases and misses its job, and staging is healthy and far busier
    interval: 1m
    input_series:
      - {series: 'redlock_losses_total{namespace="prod", job="pods", instance="a", client="shop", reason="refused"}', values: '0+1x15'}
      - {series: 'redlock_extensions_total{namespace="prod", job="pods", instance="a", client="shop", outcome="unreachable"}', values: '0+1x15'}
      - {series: 'redlock_fencing_raises_total{namespace="prod", job="pods", instance="a", client="shop"}', values: '0+1x15'}
      - {series: 'redlock_acquire_duration_seconds_count{namespace="prod", job="pods", instance="a", client="shop", outcome="granted"}', values: '0+1x15'}
      - {series: 'redlock_job_missed_periods_total{namespace="prod", job="pods", instance="a", client="shop"}', values: '0+1x15'}
      - {series: 'redlock_job_overdue{namespace="prod", job="pods", instance="a", client="shop", name="report"}', values: '1x15'}
      - {series: 'redlock_job_period_seconds{namespace="prod", job="pods", instance="a", client="shop", name="report"}', values: '60x15'}
      - {series: 'redlock_job_last_success_timestamp_seconds{namespace="prod", job="pods", instance="a", client="shop", name="report"}', values: '0x15'}
      - {series: 'redlock_extensions_total{namespace="staging", job="pods", instance="a", client="shop", outcome="extended"}', values: '0+99x15'}
      - {series: 'redlock_acquire_duration_seconds_count{namespace="staging", job="pods", instance="a", client="shop", outcome="granted"}', values: '0+99x15'}
      - {series: 'redlock_job_period_seconds{namespace="staging", job="pods", instance="a", client="shop", name="report"}', values: '3600x15'}
      - {series: 'redlock_job_last_success_timestamp_seconds{namespace="staging", job="pods", instance="a", client="shop", name="report"}', values: '0+60x15'}
    promql_expr_test:
      - expr: count by (alertname, namespace) (ALERTS{alertstate="firing"})
        eval_time: 15m
        exp_samples:
          - {labels: '{alertname="RedlockLeasesLost", namespace="prod"}', value: 1}
          - {labels: '{alertname="RedlockExtensionsFail", namespace="prod"}', value: 1}
          - {labels: '{alertname="RedlockFencingClockWrong", namespace="prod"}', value: 1}
          - {labels: '{alertname="RedlockJobMissed", namespace="prod"}', value: 1}
          - {labels: '{alertname="RedlockJobOverdue", namespace="prod"}', value: 1}
          - {labels: '{alertname="RedlockJobStale", namespace="prod"}', value: 1}
